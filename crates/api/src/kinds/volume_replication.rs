//! The copies of a replicated volume. The rules that change this record are in `skep-volume-replication`.

use serde::{Deserialize, Serialize};

use crate::is_default;

/// Which node may write to a replicated volume, and which copies have every acknowledged write. Clients cannot change it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeReplication {
    /// Raised by every decision. A node's request counts only in the epoch in which it was made.
    pub epoch: i64,
    /// The node that may write. Its copy is current.
    pub primary: String,
    /// Two copies, and those that have yet to be erased.
    pub copies: Vec<VolumeCopy>,
    /// Identifies the request by which the primary may write without the other copy.
    #[serde(skip_serializing_if = "is_default")]
    pub token: String,
    /// Whether the other copy is to become the primary.
    #[serde(skip_serializing_if = "is_default")]
    pub handover: Handover,
    /// True if a person has chosen the primary, whose copy may lack writes.
    #[serde(skip_serializing_if = "is_default")]
    pub forced: bool,
}

/// A copy of a replicated volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeCopy {
    /// The node that has it.
    pub node: String,
    /// Whether it has every acknowledged write.
    pub state: CopyState,
    /// The node's last report.
    #[serde(skip_serializing_if = "is_default")]
    pub observed: CopyObservation,
}

/// Whether a copy has every acknowledged write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum CopyState {
    /// It may lack some.
    #[default]
    Outdated,
    /// It has received all of them.
    Current,
    /// It is no longer needed, and its node is to erase it.
    Retired,
}

/// A node's report about its copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CopyObservation {
    /// Address and TCP port at which the other copy reaches it.
    #[serde(skip_serializing_if = "is_default")]
    pub address: String,
    /// Its half of the secret by which the two copies authenticate each other.
    #[serde(skip_serializing_if = "is_default")]
    pub secret: String,
    /// The state of its disk in DRBD.
    #[serde(skip_serializing_if = "is_default")]
    pub disk: CopyDisk,
    /// The room that the node has reserved, in bytes.
    #[serde(skip_serializing_if = "is_default")]
    pub bytes: i64,
    /// The progress of its resynchronization, if one is under way.
    #[serde(skip_serializing_if = "is_default")]
    pub synced_percent: Option<i32>,
    /// Why the node cannot create, connect or expand it.
    #[serde(skip_serializing_if = "is_default")]
    pub error: String,
}

/// The state of a copy's disk in DRBD.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum CopyDisk {
    /// The disk is not attached, or has failed.
    #[default]
    Diskless,
    /// It is new, or partly resynchronized: it holds no file system that could be mounted.
    Inconsistent,
    /// The data is consistent, and known to be behind the peer.
    Outdated,
    /// It is whole, and has not met the other copy since its machine started.
    Consistent,
    /// It is whole, and was in step when it was last connected.
    UpToDate,
}

/// Whether the other copy is to become the primary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Handover {
    /// It is not.
    #[default]
    None,
    /// The primary yields once its pods have ended.
    Planned,
    /// The primary's node is not ready: the other copy takes over without it.
    Urgent,
}

impl VolumeReplication {
    /// The first format that has replicated volumes.
    pub const SINCE: u32 = 14;

    /// A new volume, whose only copy is on this node.
    pub fn new(node: &str) -> Self {
        Self {
            primary: node.to_owned(),
            copies: vec![VolumeCopy {
                node: node.to_owned(),
                state: CopyState::Current,
                ..VolumeCopy::default()
            }],
            ..Self::default()
        }
    }

    /// The copy on a node.
    pub fn copy(&self, node: &str) -> Option<&VolumeCopy> {
        self.copies.iter().find(|copy| copy.node == node)
    }

    /// The copies that are not retired.
    pub fn active(&self) -> impl Iterator<Item = &VolumeCopy> {
        self.copies.iter().filter(|copy| copy.state != CopyState::Retired)
    }

    /// The copy that the one on this node is connected to.
    pub fn peer_of(&self, node: &str) -> Option<&VolumeCopy> {
        self.active().find(|copy| copy.node != node)
    }

    /// The active copy that is not the primary.
    pub fn secondary(&self) -> Option<&VolumeCopy> {
        self.peer_of(&self.primary)
    }

    /// True if both copies are current.
    pub fn is_redundant(&self) -> bool {
        self.secondary().is_some_and(VolumeCopy::is_current)
    }
}

impl VolumeCopy {
    /// True if it has received every acknowledged write.
    pub fn is_current(&self) -> bool {
        self.state == CopyState::Current
    }

    /// The state in a word or two, for people.
    pub fn describe(&self) -> String {
        match (self.state, self.observed.synced_percent) {
            (CopyState::Current, _) => "current".to_owned(),
            (CopyState::Retired, _) => "retired".to_owned(),
            (CopyState::Outdated, Some(percent)) => format!("{percent}% synced"),
            (CopyState::Outdated, None) => "outdated".to_owned(),
        }
    }
}
