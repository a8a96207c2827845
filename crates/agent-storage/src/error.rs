//! Errors of persistent volumes.

use std::{io, path::Path};

use skep_agent_node::volumes::VolumeError;
use skep_agent_runtime::RuntimeError;

/// Why work on a persistent volume failed. The message goes into a status or an event, and the work is retried.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    #[error(
        "the data is missing: there is no {0}; bring it back, restore it with `skep backup restore`, or give it up with `skep volume lost`"
    )]
    Missing(String),
    #[error("pod {0} still uses the volume")]
    InUse(String),
    #[error("{program} failed: {said}")]
    Program { program: String, said: String },
    #[error("{0} is not possible with a Docker volume")]
    NotWithDocker(&'static str),
    #[error("the CSI driver {driver} failed: {error}")]
    Driver {
        driver: String,
        error: skep_volume_csi::CallError,
    },
    #[error("its CSI driver mounts it only for a pod, and none has it on this node yet")]
    NotPublished,
    #[error("the transfer was broken off")]
    BrokenOff,
    #[error("the node has no room for a copy of {0} MiB above its eviction threshold: free some space")]
    NoRoomForCopy(u64),
    #[error(
        "the files do not fit into a new file system of this size; the next attempt lays it out for them"
    )]
    NextLayout,
    /// The volume is not in a state for this.
    #[error("{0}")]
    NotNow(String),
    #[error(transparent)]
    Files(#[from] VolumeError),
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
