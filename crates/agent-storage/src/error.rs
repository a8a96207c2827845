//! Errors of persistent volumes.

use std::{io, path::Path};

use skep_agent_node::volumes::VolumeError;
use skep_agent_runtime::RuntimeError;

/// Why work on a persistent volume failed. The message goes into a status or an event, and the work is retried.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// With the missing place.
    #[error(
        "the data is missing: there is no {0}; bring it back, restore it with `skep backup restore`, or give it up with `skep volume lost`"
    )]
    Missing(String),
    /// With the pod.
    #[error("pod {0} still uses the volume")]
    InUse(String),
    /// With the pod.
    #[error("volume uses the ReadWriteOncePod access mode and is already in use by another pod: {0}")]
    Exclusive(String),
    /// A program has ended with an error.
    #[error("{program} failed: {detail}")]
    Program {
        /// The program, such as `tar`.
        program: String,
        /// The program's error message.
        detail: String,
    },
    /// With the operation.
    #[error("{0} is not possible with a Docker volume")]
    NotWithDocker(&'static str),
    /// A call of a CSI driver has failed.
    #[error("the CSI driver {driver} failed: {error}")]
    Driver {
        /// The driver's name.
        driver: String,
        /// The error of the call.
        error: skep_volume_csi::CallError,
    },
    /// No pod of the node mounts the CSI volume.
    #[error("its CSI driver mounts it only for a pod, and none has it on this node yet")]
    NotPublished,
    /// The stream has ended early.
    #[error("the transfer was broken off")]
    BrokenOff,
    /// With the size of the copy, in MiB.
    #[error("the node has no room for a copy of {0} MiB above its eviction threshold: free some space")]
    NoSpaceForCopy(u64),
    /// The client has to send the files again.
    #[error(
        "the files do not fit into a new file system of this size; the next attempt lays it out for them"
    )]
    NextLayout,
    /// The volume is not in a state for this.
    #[error("{0}")]
    NotNow(String),
    /// A path does not lead to the disk with its data.
    #[error(transparent)]
    Misplaced(#[from] skep_observe_evidence::place::Misplaced),
    /// A file operation has failed.
    #[error(transparent)]
    Files(#[from] VolumeError),
    /// A call of the engine has failed.
    #[error(transparent)]
    Engine(#[from] RuntimeError),
}

/// Adds the operation and the path to an I/O error.
pub(super) trait At<T> {
    fn at(self, action: &'static str, path: &Path) -> Result<T, StorageError>;
}

impl<T, E: Into<io::Error>> At<T> for Result<T, E> {
    fn at(self, action: &'static str, path: &Path) -> Result<T, StorageError> {
        self.map_err(|error| VolumeError::io(action, path, &error.into()).into())
    }
}
