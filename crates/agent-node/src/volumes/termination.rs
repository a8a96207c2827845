//! Files for termination messages, one for each run.

use std::{
    fs::{self, File},
    io::{Read, Seek, SeekFrom},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

use skep_agent_runtime::Mount;

use super::{VolumeError, pod_paths::PodPaths};

/// Kubernetes' limit on termination messages.
const BYTES_MAX: u64 = 4096;

/// False without a path, and for one that a read-only volume at `/dev` lacks: the default path is there, and the container would
/// never start.
pub(super) fn can_be_mounted(target: &str, mounts: &[Mount]) -> bool {
    let dev = Path::new("/dev");
    let path = Path::new(target);
    let blocks = |mount: &Mount| {
        mount.read_only
            && Path::new(&mount.target) == dev
            && path.parent() == Some(dev)
            && path
                .file_name()
                .is_some_and(|name| !mount.source.join(name).exists())
    };
    !target.is_empty() && !mounts.iter().any(blocks)
}

/// Creates an empty file that every user can write.
pub(super) fn prepare(
    pod_paths: &PodPaths,
    uid: &str,
    container: &str,
    attempt: u32,
) -> Result<PathBuf, VolumeError> {
    let path = pod_paths.termination(uid, container, attempt)?;
    let failed = |error: std::io::Error| VolumeError::io("create", &path, &error);
    super::make_dir(path.parent().expect("the file lies below the pod's directory"))?;
    let file = fs::OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o666)
        .open(&path);
    file.and_then(|file| file.set_permissions(fs::Permissions::from_mode(0o666)))
        .map_err(failed)?;
    remove_older(&path, attempt)?;
    Ok(path)
}

/// The end of the file as text; empty if it does not exist.
pub(super) fn read(pod_paths: &PodPaths, uid: &str, container: &str, attempt: u32) -> String {
    let Ok(path) = pod_paths.termination(uid, container, attempt) else {
        return String::new();
    };
    let tail = File::open(path).and_then(|mut file| {
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(BYTES_MAX)))?;
        let mut bytes = Vec::new();
        file.take(BYTES_MAX).read_to_end(&mut bytes)?;
        Ok(bytes)
    });
    String::from_utf8_lossy(&tail.unwrap_or_default()).into_owned()
}

/// Only this run's and the previous one's are ever requested.
fn remove_older(path: &Path, attempt: u32) -> Result<(), VolumeError> {
    let dir = path.parent().expect("the file lies below the pod's directory");
    let entries = fs::read_dir(dir).map_err(|error| VolumeError::io("list", dir, &error))?;
    for entry in entries.flatten() {
        let number = entry
            .file_name()
            .to_str()
            .and_then(|name| name.parse::<u32>().ok());
        if number.is_some_and(|number| number + 1 < attempt) {
            fs::remove_file(entry.path())
                .map_err(|error| VolumeError::io("remove", &entry.path(), &error))?;
        }
    }
    Ok(())
}
