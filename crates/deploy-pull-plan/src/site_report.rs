//! [`SiteReport`]: the state that a site sends to its channel.

use serde::{Deserialize, Serialize};

/// Sites and channels run different releases of skep, so fields are only added, and each is optional.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SiteReport {
    /// Of the server that reports.
    pub version: String,
    /// The id of the site's cluster.
    pub cluster: String,
    /// Changes with each start of the reporting server, and with each election. Unlike the cluster's id, it is not copied with a disk.
    pub reporter: String,
    /// The last revision that was installed, was rejected, or keeps failing to apply, as `NAME@ID`.
    pub revision: String,
    /// Why that revision does not run.
    pub rejection: String,
    /// The reason of the application's condition `Ready`; empty until it is judged.
    pub health: String,
    /// Why the application is not synced, or not healthy.
    pub problem: String,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of ready nodes.
    pub ready_nodes: usize,
}

impl SiteReport {
    /// True if the revision runs. An application that only upgrades skep is `Empty`.
    pub fn is_healthy(&self) -> bool {
        self.rejection.is_empty() && matches!(&*self.health, "Healthy" | "Empty")
    }

    /// True if waiting does not make the revision healthy.
    pub fn has_failed(&self) -> bool {
        !self.rejection.is_empty() || matches!(&*self.health, "Degraded" | "Incomplete")
    }
}
