//! Symlinks to the engine's logs, where log shippers look: `pods/{namespace}_{pod}_{uid}/{container}/{attempt}.log`, and
//! `containers/{pod}_{namespace}_{container}-{id}.log`, which leads to the former.
//!
//! The pod's own directory has a symlink `logs/{id}` to each of the latter. Removal follows these, so it needs neither the pod
//! nor the configuration, and touches nothing that another program has made.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use skep_api::Pod;

use super::{VolumeError, make_dir, pod_paths::name};

/// The most bytes in a file's name.
const NAME_BYTES_MAX: usize = 255;

/// The log of a run.
pub struct Log {
    /// The container's name in the pod.
    pub container: String,
    /// Its run number, from 0.
    pub attempt: u32,
    /// The engine's id of the run.
    pub id: String,
    /// The engine's file.
    pub file: PathBuf,
}

/// Makes both links below `root`, and their record in the directory `records`; idempotent.
pub(super) fn link(records: &Path, root: &Path, pod: &Pod, log: &Log) -> Result<(), VolumeError> {
    let meta = &pod.metadata;
    let container = name(&log.container)?;
    let directory = fitted(
        &format!("{}_{}", meta.namespace, meta.name),
        &format!("_{}", meta.uid),
    );
    let of_pod = root
        .join("pods")
        .join(name(&directory)?)
        .join(container)
        .join(format!("{}.log", log.attempt));
    let file = fitted(
        &format!("{}_{}_{container}", meta.name, meta.namespace),
        &format!("-{}.log", log.id),
    );
    let of_container = root.join("containers").join(name(&file)?);
    point(&records.join(name(&log.id)?), &of_container)?;
    // The target first: a shipper that waits on inotify follows a new link once, and never again if it dangles.
    point(&of_pod, &log.file)?;
    point(&of_container, &of_pod)
}

/// Removes the links of a run, and the directories that this empties; idempotent.
pub(super) fn unlink(records: &Path, id: &str) -> Result<(), VolumeError> {
    let record = records.join(name(id)?);
    let Ok(of_container) = fs::read_link(&record) else {
        return Ok(());
    };
    if let Ok(of_pod) = fs::read_link(&of_container) {
        // A later run may have the same number.
        if !fs::read_link(&of_pod).is_ok_and(|file| !file.to_string_lossy().contains(id)) {
            remove(&of_pod)?;
        }
        for directory in of_pod.ancestors().skip(1).take(2) {
            // Only if it is empty.
            drop(fs::remove_dir(directory));
        }
    }
    remove(&of_container).and_then(|()| remove(&record))
}

/// Removes the links of all runs of a pod.
pub(super) fn unlink_all(records: &Path) -> Result<(), VolumeError> {
    let mut entries = fs::read_dir(records).into_iter().flatten().flatten();
    entries.try_for_each(|entry| unlink(records, &entry.file_name().to_string_lossy()))
}

/// Cuts the names short, not the id after them, which keeps the result unique.
fn fitted(names: &str, id: &str) -> String {
    let end = names.floor_char_boundary(NAME_BYTES_MAX.saturating_sub(id.len()));
    format!("{}{id}", &names[..end])
}

fn point(link: &Path, target: &Path) -> Result<(), VolumeError> {
    if fs::read_link(link).is_ok_and(|found| found == target) {
        return Ok(());
    }
    link.parent().map_or(Ok(()), make_dir)?;
    remove(link)?;
    symlink(target, link).map_err(|error| VolumeError::io("create", link, &error))
}

/// Removes a symlink, and nothing else.
fn remove(link: &Path) -> Result<(), VolumeError> {
    let removed = if link.is_symlink() {
        fs::remove_file(link)
    } else {
        Ok(())
    };
    removed.map_err(|error: io::Error| VolumeError::io("remove", link, &error))
}
