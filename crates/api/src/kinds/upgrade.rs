//! Upgrades of skep itself.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, is_default};

/// Replaces skep's program on every server and node. A cluster has at most one, called `skep`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Upgrade {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: UpgradeSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: UpgradeStatus,
}

impl Upgrade {
    /// The only valid name.
    pub const NAME: &str = "skep";
}

/// Desired state of an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct UpgradeSpec {
    /// The artifact with the programs in the cluster's registry, `NAME@sha256:DIGEST`. Immutable.
    pub image: String,
    /// The programs' version, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
    /// Node pools that go first, in this order; the others follow by name.
    #[serde(skip_serializing_if = "is_default")]
    pub pools: Vec<String>,
    /// The most agents that restart at a time; 1 by default.
    pub max_parallel: i32,
    /// A machine rolls back unless its new program passes the trial within this time; 300 by default.
    pub ready_timeout_seconds: i32,
    /// How long a new program has to stay ready to pass its trial; 10 by default.
    pub min_ready_seconds: i32,
    /// True restarts no further machine; programs are still fetched.
    #[serde(skip_serializing_if = "is_default")]
    pub paused: bool,
    /// True returns every machine to its previous program. A rollback cannot be withdrawn.
    #[serde(skip_serializing_if = "is_default")]
    pub rollback: bool,
}

impl Default for UpgradeSpec {
    fn default() -> Self {
        Self {
            image: String::new(),
            version: String::new(),
            pools: Vec::new(),
            max_parallel: 1,
            ready_timeout_seconds: 300,
            min_ready_seconds: 10,
            paused: false,
            rollback: false,
        }
    }
}

/// Observed state of an upgrade. Nodes report in their own `status.upgrade`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct UpgradeStatus {
    /// The generation that this status describes.
    pub observed_generation: i64,
    /// The phase of the upgrade as a whole; each machine has its own step.
    pub phase: UpgradePhase,
    /// The upgrade's current step, or the reason why it waits.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// Why the upgrade was rolled back.
    #[serde(skip_serializing_if = "is_default")]
    pub rollback_cause: String,
    /// The number of servers and nodes.
    pub machines: i32,
    /// The number of those that run the new program.
    pub upgraded: i32,
    /// The machines that are being restarted, as `server/NAME` or `node/NAME`.
    #[serde(skip_serializing_if = "is_default")]
    pub restarting: Vec<String>,
    /// Each server's own report, by its name.
    #[serde(skip_serializing_if = "is_default")]
    pub servers: BTreeMap<String, MachineUpgrade>,
    /// The state's format at the start. Once it is raised, only a backup leads back.
    #[serde(skip_serializing_if = "is_default")]
    pub format: i64,
    /// The cluster's lineage at the start. A restored cluster has another, and does not continue the upgrade.
    #[serde(skip_serializing_if = "is_default")]
    pub lineage: String,
}

/// How far an upgrade is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum UpgradePhase {
    /// Machines are being upgraded; a failure rolls all of them back.
    #[default]
    Running,
    /// Only machines are left that are away or need an administrator; a failure rolls back that machine alone.
    Waiting,
    /// Every machine was upgraded.
    Complete,
    /// Machines return to their previous programs.
    RollingBack,
    /// Every reachable machine has returned; the others do when they are back.
    RolledBack,
    /// The cluster was restored or recovered since the start.
    Abandoned,
}

impl UpgradePhase {
    /// True while servers may still return to their previous programs: the state's format must not be raised.
    pub fn is_in_progress(self) -> bool {
        matches!(self, Self::Running | Self::RollingBack)
    }
}

/// The report of a server or node on an upgrade.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MachineUpgrade {
    /// The uid of the Upgrade.
    pub uid: String,
    /// How far the machine is.
    pub step: UpgradeStep,
    /// Progress, or the cause of a failure.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

/// The progress of one server or node, from the download to the end of its trial.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum UpgradeStep {
    /// The machine has not begun.
    #[default]
    Pending,
    /// It downloads the program.
    Fetching,
    /// The machine has the program, and waits for its restart.
    Staged,
    /// It cannot restart by itself: an administrator has to install the program.
    Manual,
    /// It runs another program on trial.
    Trying,
    /// The new program has passed its trial.
    Upgraded,
    /// A program has failed; the machine runs the last one that worked.
    Failed,
    /// A rollback has restored the previous program.
    Reverted,
}
