//! The last run of each container that a shutdown of the node has stopped: its id is in `pods/{uid}/suspended-{container}`.
//!
//! The pod's status cannot carry this across the boot, since a shutdown may find no server to report to.

use std::{
    fs,
    path::{Path, PathBuf},
};

use skep_sys::file::{Durability, Mode, replace};

use super::error::VolumeError;

pub(super) fn mark(pod: &Path, container: &str, id: &str) -> Result<(), VolumeError> {
    let path = path(pod, container);
    fs::create_dir_all(pod)
        .and_then(|()| replace(&path, id, Mode::PRIVATE, Durability::Synced))
        .map_err(|error| VolumeError::io("write", &path, &error))
}

pub(super) fn is_marked(pod: &Path, container: &str, id: &str) -> bool {
    fs::read_to_string(path(pod, container)).is_ok_and(|marked| marked == id)
}

fn path(pod: &Path, container: &str) -> PathBuf {
    pod.join(format!("suspended-{container}"))
}
