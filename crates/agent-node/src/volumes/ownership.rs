//! The owners of a volume's files: fsGroup, and the ids of a user namespace.

use std::{os::unix::fs::chown, path::Path};

use skep_api::Pod;

use super::VolumeError;
use crate::spec::Facts;

/// The owner of the files that the agent writes for a pod.
#[derive(Clone, Copy)]
pub(super) struct Owner {
    /// The machine's user and group ids of a container's root.
    root: (u32, u32),
    pub(super) fs_group: Option<u32>,
}

impl Owner {
    pub(super) fn of(pod: &Pod, facts: &Facts) -> Self {
        Self {
            root: facts.root,
            fs_group: fs_group(pod),
        }
    }

    /// The permission bits of a file, readable by the group.
    pub(super) fn file_mode(self, mode: u32) -> u32 {
        if self.fs_group.is_some() {
            mode | 0o440
        } else {
            mode
        }
    }

    /// Gives a new file or directory to the group, and to this user of the containers.
    pub(super) fn give(self, path: &Path, user: u32) -> Result<(), VolumeError> {
        let user = self.root.0.saturating_add(user);
        let group = self.root.1.saturating_add(self.fs_group.unwrap_or(0));
        if (user, group) == (0, 0) {
            return Ok(());
        }
        chown(path, Some(user), Some(group))
            .map_err(|error| VolumeError::io("give an owner to", path, &error))
    }
}

/// The pod's fsGroup, if any.
pub fn fs_group(pod: &Pod) -> Option<u32> {
    let group = pod.spec.security_context.as_ref()?.fs_group?;
    u32::try_from(group).ok()
}
