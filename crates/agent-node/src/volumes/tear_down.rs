//! Removes the files of a pod.

use std::{fs, io, path::Path};

use super::{VolumeError, tmpfs, walk};

/// Unmounts and removes a pod's directory. Nothing is removed while anything is still mounted below it, so that neither a host
/// path nor another file system is ever emptied.
pub(super) fn tear_down(dir: &Path) -> Result<(), VolumeError> {
    if fs::symlink_metadata(dir).is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
        return Ok(());
    }
    tmpfs::unmount_all(dir)?;
    walk::remove(dir).map_err(|error| VolumeError::io("remove", dir, &error))
}
