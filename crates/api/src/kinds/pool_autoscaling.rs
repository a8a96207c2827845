//! Autoscaling of node pools: settings, and the record of the machines.

use serde::{Deserialize, Serialize};

use crate::{ResourceList, Time, is_default};

/// Adds nodes for pending pods and removes idle ones, between `minPerZone` and `maxPerZone`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PoolAutoscaling {
    /// The name of a provider in the servers' `--autoscaling-config`.
    pub provider: String,
    /// Allocatable resources of a new node, until there is one to copy: `cpu`, `memory` and any others.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: ResourceList,
    /// Lower numbers grow first and shrink last. By default 10; 20 for pools with GPUs, 30 for spot pools.
    #[serde(skip_serializing_if = "is_default")]
    pub order: Option<i32>,
    /// How long a pod is pending before a node is added; 30 where not stated.
    pub scale_up_after_seconds: i32,
    /// How long a node is idle before it is removed; 600 where not stated.
    pub scale_down_after_seconds: i32,
    /// No node is removed for this long after any pool has grown; 600 where not stated.
    pub cooldown_seconds: i32,
    /// How long a machine may take to become a ready node; 900 where not stated.
    pub provision_timeout_seconds: i32,
    /// A node is idle if its pods request less than this share of it and fit elsewhere; 50 where not stated.
    pub idle_below_percent: i32,
}

/// A machine that the node autoscaler knows. Each step is recorded before it is taken, so that any leader can continue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Machine {
    /// Unique in the pool. A hook program gives this name to the machine and its node.
    pub name: String,
    /// Empty in a pool without zones.
    #[serde(skip_serializing_if = "is_default")]
    pub zone: String,
    /// The provider that created the machine; no other one is called to delete it.
    pub provider: String,
    /// The provider's id for it; the MAC address for Wake-on-LAN.
    #[serde(skip_serializing_if = "is_default")]
    pub id: String,
    /// The name of its node, once that has joined.
    #[serde(skip_serializing_if = "is_default")]
    pub node: String,
    /// The step that it has reached.
    pub phase: MachinePhase,
    /// When the phase began.
    pub since: Time,
    /// Since when it could have been removed.
    #[serde(skip_serializing_if = "is_default")]
    pub idle_since: Option<Time>,
    /// The reason why the machine waits, or cannot be removed.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

/// The steps in the life of a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum MachinePhase {
    /// The provider lists it, but the autoscaler has not ordered it and never deletes it.
    #[default]
    Foreign,
    /// The provider has not been called yet.
    Ordered,
    /// The request to the provider is in progress.
    Requested,
    /// The provider has accepted the order; the node is not ready yet.
    Starting,
    /// Its node has become ready.
    Running,
    /// Its pods are moving to other nodes.
    Draining,
    /// The request to the provider to delete the machine is in progress.
    Deleting,
    /// The request to the agent to power the machine off is in progress.
    PoweringOff,
    /// It is powered off; its node is kept.
    Asleep,
    /// Wake-on-LAN packets are being sent.
    Waking,
}

/// A zone of a pool in which orders have failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ZoneBackoff {
    /// Empty in a pool without zones.
    #[serde(skip_serializing_if = "is_default")]
    pub zone: String,
    /// Consecutive failures; each doubles the delay.
    pub failures: i32,
    /// Nothing is ordered there before this time.
    pub until: Time,
    /// The last failure.
    pub message: String,
}

impl PoolAutoscaling {
    /// The most machines of a pool, whose status lists each of them.
    pub const MACHINES_MAX: usize = 1000;
}

impl Default for PoolAutoscaling {
    fn default() -> Self {
        Self {
            provider: String::new(),
            resources: ResourceList::new(),
            order: None,
            scale_up_after_seconds: 30,
            scale_down_after_seconds: 600,
            cooldown_seconds: 600,
            provision_timeout_seconds: 900,
            idle_below_percent: 50,
        }
    }
}

impl Machine {
    /// Begins a phase.
    pub fn enter(&mut self, phase: MachinePhase, now: Time) {
        (self.phase, self.since, self.idle_since) = (phase, now.whole_secs(), None);
        self.message.clear();
    }
}

impl MachinePhase {
    /// True while the machine is on its way to becoming a ready node.
    pub fn is_upcoming(self) -> bool {
        matches!(
            self,
            Self::Ordered | Self::Requested | Self::Starting | Self::Waking
        )
    }

    /// True if the machine's node is to get no more pods.
    pub fn is_retired(self) -> bool {
        matches!(
            self,
            Self::Draining | Self::Deleting | Self::PoweringOff | Self::Asleep
        )
    }
}
