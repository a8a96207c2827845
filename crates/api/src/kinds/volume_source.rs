//! The sources that a pod's volumes and persistent volumes share.

use serde::{Deserialize, Serialize};

use crate::is_default;

/// A file or directory of the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HostPathVolumeSource {
    /// The absolute path.
    pub path: String,
    /// The type of file that is expected at the path, or created there.
    #[serde(skip_serializing_if = "is_default", rename = "type")]
    pub r#type: HostPathType,
}

/// The type of file that is expected at a host path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum HostPathType {
    /// Anything; not checked.
    #[default]
    #[serde(rename = "")]
    Unset,
    /// A directory, created if it is missing.
    DirectoryOrCreate,
    /// An existing directory.
    Directory,
    /// A file, created if it is missing.
    FileOrCreate,
    /// An existing file.
    File,
    /// An existing Unix socket.
    Socket,
    /// An existing character device.
    CharDevice,
    /// An existing block device.
    BlockDevice,
}

/// An NFS export.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NfsVolumeSource {
    /// Address of the server, or a name that the nodes can resolve.
    pub server: String,
    /// The exported path.
    pub path: String,
    /// True mounts it read-only.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only: bool,
}
