//! The reports and requests that a node sends to the arbiter.

use serde::{Deserialize, Serialize};
use skep_api::CopyObservation;

/// A node's report about its copy. It may be lost, delayed or repeated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The epoch of the record that the node has acted on.
    pub epoch: i64,
    /// Stored in any epoch.
    pub observed: CopyObservation,
    /// A change of the record.
    pub request: Option<Request>,
}

/// A change of the record that a node asks for.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Request {
    /// From a current copy, with a token: it becomes or stays the primary, and writes alone.
    Claim(String),
    /// From the primary: the other copy has caught up.
    Synced,
    /// From the primary, which has stopped writing: the planned handover can happen.
    Yield,
    /// From a current copy: its disk has failed, or is behind after all.
    Failed,
    /// From a retired copy: its data is gone.
    Erased,
    /// The node has acted on a later record than the log has, as the cluster's state was restored from a backup.
    Recover(LatestRecord),
}

/// The latest record that a node has acted on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LatestRecord {
    /// The record's epoch.
    pub epoch: i64,
    /// True if the node was its primary.
    pub is_primary: bool,
}
