//! The group of a volume's files (fsGroup).

use std::{os::unix::fs::chown, path::Path};

use skep_api::Pod;

use super::VolumeError;

/// The pod's fsGroup, if any.
pub fn fs_group(pod: &Pod) -> Option<u32> {
    let group = pod.spec.security_context.as_ref()?.fs_group?;
    u32::try_from(group).ok()
}

/// The permission bits of a file, readable by the group.
pub(super) fn file_mode(mode: u32, fs_group: Option<u32>) -> u32 {
    if fs_group.is_some() { mode | 0o440 } else { mode }
}

/// Changes the group of a file or directory.
pub(super) fn set_group(path: &Path, fs_group: Option<u32>) -> Result<(), VolumeError> {
    let Some(group) = fs_group else { return Ok(()) };
    chown(path, None, Some(group)).map_err(|error| VolumeError::io("give a group to", path, &error))
}
