//! The fields of `csi.v1` and `pluginregistration` that a node uses, by their numbers. Messages of the same shape share a type.

use std::collections::BTreeMap;

use prost::Message;

/// A map of texts.
pub type Map = BTreeMap<String, String>;

/// Values of [`NodeCapability`].
pub mod node_capability {
    /// A volume is staged once for a node, before it is published for pods.
    pub const STAGE: i32 = 1;
    /// `NodeGetVolumeStats`.
    pub const STATS: i32 = 2;
    /// `NodeExpandVolume`.
    pub const EXPAND: i32 = 3;
    /// The driver distinguishes one writer on a node from several.
    pub const COUNT_WRITERS: i32 = 5;
    /// The driver applies a pod's `fsGroup` itself.
    pub const MOUNT_GROUP: i32 = 6;
}

/// Values of [`Access`].
pub mod access {
    /// `SINGLE_NODE_WRITER`.
    pub const ONE_NODE: i32 = 1;
    /// `MULTI_NODE_READER_ONLY`.
    pub const MANY_NODES_READ: i32 = 3;
    /// `MULTI_NODE_MULTI_WRITER`.
    pub const MANY_NODES_WRITE: i32 = 5;
    /// `SINGLE_NODE_SINGLE_WRITER`.
    pub const ONE_POD: i32 = 6;
    /// `SINGLE_NODE_MULTI_WRITER`.
    pub const PODS_OF_ONE_NODE: i32 = 7;
}

/// The [`Usage::unit`] of space.
pub const BYTES: i32 = 1;

/// The response to `GetInfo`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct PluginInfo {
    /// `CSIPlugin` for a driver.
    #[prost(string, tag = "1")]
    pub kind: String,
    /// The driver's name.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The path of the driver's socket on the node; empty for the registration's own.
    #[prost(string, tag = "3")]
    pub endpoint: String,
    /// The versions of CSI that it speaks.
    #[prost(string, repeated, tag = "4")]
    pub versions: Vec<String>,
}

/// The request of `NotifyRegistrationStatus`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Registration {
    /// The node has accepted the driver.
    #[prost(bool, tag = "1")]
    pub is_registered: bool,
    /// Why it has not.
    #[prost(string, tag = "2")]
    pub error: String,
}

/// The response to `NodeGetInfo`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct NodeInfo {
    /// The node's id at the driver.
    #[prost(string, tag = "1")]
    pub node_id: String,
    /// 0 for any number.
    #[prost(int64, tag = "2")]
    pub volumes_max: i64,
    /// Where the node is.
    #[prost(message, optional, tag = "3")]
    pub topology: Option<Topology>,
}

/// The topology of a node.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Topology {
    /// As labels.
    #[prost(btree_map = "string, string", tag = "1")]
    pub segments: Map,
}

/// The response to `NodeGetCapabilities`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct NodeCapabilities {
    /// One for each.
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<NodeCapabilityEntry>,
}

/// An entry of [`NodeCapabilities`].
#[derive(Clone, PartialEq, Eq, Message)]
pub struct NodeCapabilityEntry {
    /// The only sort of entry.
    #[prost(message, optional, tag = "1")]
    pub rpc: Option<NodeCapability>,
}

/// An optional part of the node service.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct NodeCapability {
    /// One of [`node_capability`].
    #[prost(int32, tag = "1")]
    pub kind: i32,
}

/// How a volume is used: either `block` or `mount`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Capability {
    /// As a device.
    #[prost(message, optional, tag = "1")]
    pub block: Option<()>,
    /// As a file system.
    #[prost(message, optional, tag = "2")]
    pub mount: Option<Mount>,
    /// By whom.
    #[prost(message, optional, tag = "3")]
    pub access: Option<Access>,
}

/// A file system.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Mount {
    /// Empty for the driver's default.
    #[prost(string, tag = "1")]
    pub fs_type: String,
    /// Mount options.
    #[prost(string, repeated, tag = "2")]
    pub flags: Vec<String>,
    /// The pod's `fsGroup`, with [`node_capability::MOUNT_GROUP`].
    #[prost(string, tag = "3")]
    pub group: String,
}

/// An access mode.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Access {
    /// One of [`access`].
    #[prost(int32, tag = "1")]
    pub mode: i32,
}

/// The request of `NodeStageVolume`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Stage {
    /// The volume's handle.
    #[prost(string, tag = "1")]
    pub volume_id: String,
    /// The attacher's result.
    #[prost(btree_map = "string, string", tag = "2")]
    pub publish_context: Map,
    /// The topology of the volume for all pods; empty if the driver does not stage.
    #[prost(string, tag = "3")]
    pub staging_path: String,
    /// How the volume is used.
    #[prost(message, optional, tag = "4")]
    pub capability: Option<Capability>,
    /// The values of the volume's secret for this call.
    #[prost(btree_map = "string, string", tag = "5")]
    pub secrets: Map,
    /// The volume's attributes.
    #[prost(btree_map = "string, string", tag = "6")]
    pub volume_context: Map,
}

/// The request of `NodePublishVolume`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Publish {
    /// The volume's handle.
    #[prost(string, tag = "1")]
    pub volume_id: String,
    /// The attacher's result.
    #[prost(btree_map = "string, string", tag = "2")]
    pub publish_context: Map,
    /// The topology of the volume for all pods; empty if the driver does not stage.
    #[prost(string, tag = "3")]
    pub staging_path: String,
    /// The topology of the volume for one pod.
    #[prost(string, tag = "4")]
    pub target_path: String,
    /// How the volume is used.
    #[prost(message, optional, tag = "5")]
    pub capability: Option<Capability>,
    /// The pod only reads.
    #[prost(bool, tag = "6")]
    pub read_only: bool,
    /// The values of the volume's secret for this call.
    #[prost(btree_map = "string, string", tag = "7")]
    pub secrets: Map,
    /// The volume's attributes.
    #[prost(btree_map = "string, string", tag = "8")]
    pub volume_context: Map,
}

/// The request of `NodeUnpublishVolume` or `NodeUnstageVolume`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Teardown {
    /// The volume's handle.
    #[prost(string, tag = "1")]
    pub volume_id: String,
    /// The target path, or the staging path.
    #[prost(string, tag = "2")]
    pub path: String,
}

/// The request of `NodeExpandVolume`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Expand {
    /// The volume's handle.
    #[prost(string, tag = "1")]
    pub volume_id: String,
    /// The topology of the volume for one pod.
    #[prost(string, tag = "2")]
    pub target_path: String,
    /// The new size.
    #[prost(message, optional, tag = "3")]
    pub size: Option<Size>,
    /// The topology of the volume for all pods; empty if the driver does not stage.
    #[prost(string, tag = "4")]
    pub staging_path: String,
    /// How the volume is used.
    #[prost(message, optional, tag = "5")]
    pub capability: Option<Capability>,
    /// The values of the volume's secret for this call.
    #[prost(btree_map = "string, string", tag = "6")]
    pub secrets: Map,
}

/// A size.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Size {
    /// The least.
    #[prost(int64, tag = "1")]
    pub required_bytes: i64,
}

/// The request of `NodeGetVolumeStats`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct StatsRequest {
    /// The volume's handle.
    #[prost(string, tag = "1")]
    pub volume_id: String,
    /// The topology of the volume for one pod.
    #[prost(string, tag = "2")]
    pub target_path: String,
}

/// The response to `NodeGetVolumeStats`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Stats {
    /// One for each unit.
    #[prost(message, repeated, tag = "1")]
    pub usage: Vec<Usage>,
}

/// Space or inodes.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Usage {
    /// Free.
    #[prost(int64, tag = "1")]
    pub available: i64,
    /// In use.
    #[prost(int64, tag = "3")]
    pub used: i64,
    /// [`BYTES`], or inodes.
    #[prost(int32, tag = "4")]
    pub unit: i32,
}

impl NodeCapabilities {
    /// True if the driver has this one of [`node_capability`].
    pub fn has(&self, kind: i32) -> bool {
        self.entries
            .iter()
            .flat_map(|entry| &entry.rpc)
            .any(|one| one.kind == kind)
    }
}
