//! Node pools.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    Condition, ConditionStatus, Machine, MachinePhase, ObjectMeta, PoolAutoscaling, Quantity, StringMap,
    Taint, Time, ZoneBackoff, is_default,
};

/// Nodes with common labels, taints and bounds. A node belongs to the pool that its label `skep.io/pool` names (`skep agent
/// --pool NAME`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodePool {
    /// Name, labels and the like; the name is the value of the nodes' label `skep.io/pool`.
    pub metadata: ObjectMeta,
    /// Desired state.
    #[serde(skip_serializing_if = "is_default")]
    pub spec: NodePoolSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: NodePoolStatus,
}

/// Desired state of a node pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodePoolSpec {
    /// Purpose of the pool, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub description: String,
    /// Labels set on the pool's nodes, overriding their own.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: StringMap,
    /// Taints set on the pool's nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub taints: Vec<Taint>,
    /// Zones of the pool's nodes. If there is only one, nodes without a zone are labelled with it.
    #[serde(skip_serializing_if = "is_default")]
    pub zones: Vec<String>,
    /// Price of a node per hour, in any currency.
    #[serde(skip_serializing_if = "is_default")]
    pub price_per_hour: Option<Quantity>,
    /// Marks a pool of spot machines: the regular price of such a machine, from which savings are computed.
    #[serde(skip_serializing_if = "is_default")]
    pub on_demand_price_per_hour: Option<Quantity>,
    /// Fewest nodes that each zone should have.
    #[serde(skip_serializing_if = "is_default")]
    pub min_per_zone: i32,
    /// Most nodes that each zone should have; no limit where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub max_per_zone: Option<i32>,
    /// Spread or bin-pack pods on the pool's nodes; the cluster's setting where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub scoring: Option<PoolScoring>,
    /// Adds and removes nodes by demand.
    #[serde(skip_serializing_if = "is_default")]
    pub autoscaling: Option<PoolAutoscaling>,
}

/// Strategy for choosing among feasible nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PoolScoring {
    /// The node with the most free resources.
    #[default]
    Spread,
    /// The fullest node with enough room, so that other nodes stay empty.
    BinPack,
}

/// Observed state of a node pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodePoolStatus {
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// Number of nodes.
    pub nodes: i32,
    /// Number of ready nodes.
    pub ready_nodes: i32,
    /// Number of nodes in each zone; nodes without a zone are under the empty name.
    #[serde(skip_serializing_if = "is_default")]
    pub nodes_by_zone: BTreeMap<String, i32>,
    /// Conditions: WithinBounds, ProviderReady, ScalingActive.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// The autoscaler's record of orders and machines. It removes no node that is not listed here.
    #[serde(skip_serializing_if = "is_default")]
    pub machines: Vec<Machine>,
    /// When a machine was last ordered, or has arrived.
    #[serde(skip_serializing_if = "is_default")]
    pub last_scale_up_time: Option<Time>,
    /// Zones in which orders have failed.
    #[serde(skip_serializing_if = "is_default")]
    pub backoffs: Vec<ZoneBackoff>,
}

impl NodePool {
    /// Condition: the provider of an autoscaled pool has answered its last call.
    pub const PROVIDER_READY: &str = "ProviderReady";

    /// True for the default pool `spot-pool`, and for pools that state an on-demand price.
    pub fn is_spot(&self) -> bool {
        self.spec.on_demand_price_per_hour.is_some() || self.metadata.name == "spot-pool"
    }

    /// True if the autoscaler has powered this node off: it is not ready on purpose, and costs nothing.
    pub fn is_asleep(&self, node: &str) -> bool {
        let mut machines = self.status.machines.iter();
        machines.any(|machine| machine.node == node && machine.phase == MachinePhase::Asleep)
    }
}

impl NodePoolStatus {
    /// Records a failed order: the zone gets no other for a minute, doubling up to half an hour. Failures during a delay count
    /// as one.
    pub fn back_off(&mut self, zone: &str, message: String, now: Time) {
        let earlier = self.backoffs.iter().find(|backoff| backoff.zone == zone);
        if earlier.is_some_and(|backoff| now < backoff.until) {
            return;
        }
        let failures = earlier.map_or(0, |backoff| backoff.failures);
        let delay = Duration::from_secs((60_u64 << failures.clamp(0, 5)).min(1800));
        self.backoffs.retain(|backoff| backoff.zone != zone);
        self.backoffs.push(ZoneBackoff {
            zone: zone.to_owned(),
            failures: failures.saturating_add(1),
            until: now.plus(delay).whole_secs(),
            message,
        });
    }

    /// Sets a condition to true, or to false with the reason for people.
    pub fn set_condition(&mut self, r#type: &str, reason: &str, problem: Option<String>, now: Time) {
        let status = if problem.is_none() {
            ConditionStatus::True
        } else {
            ConditionStatus::False
        };
        let condition = Condition {
            last_transition_time: Some(now.whole_secs()),
            ..Condition::new(r#type, status, reason, problem.unwrap_or_default())
        };
        Condition::set(&mut self.conditions, condition);
    }
}
