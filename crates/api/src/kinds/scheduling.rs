//! Topology spread constraints, preemption policy and scheduling gates.

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, is_default};

/// Spreads the selected pods of the namespace evenly over the domains that `topologyKey` defines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TopologySpreadConstraint {
    /// The largest allowed difference between a domain's number of pods and the smallest one; at least 1.
    pub max_skew: i32,
    /// Node label that defines the domains: `kubernetes.io/hostname`, `topology.kubernetes.io/zone`, …
    pub topology_key: String,
    /// The action for a pod that would exceed the skew; it stays pending where not stated.
    pub when_unsatisfiable: UnsatisfiableConstraintAction,
    /// Selects the pods that are counted; none where left out.
    #[serde(skip_serializing_if = "is_default")]
    pub label_selector: Option<LabelSelector>,
    /// While there are fewer domains than this, the smallest number of pods counts as 0. For DoNotSchedule only.
    #[serde(skip_serializing_if = "is_default")]
    pub min_domains: Option<i32>,
    /// Whether domains count only nodes that match the pod's nodeSelector and nodeAffinity; Honor where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub node_affinity_policy: Option<NodeInclusionPolicy>,
    /// Whether domains count only nodes whose taints the pod tolerates; Ignore where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub node_taints_policy: Option<NodeInclusionPolicy>,
    /// Label keys: only pods with the same values as this pod are counted.
    #[serde(skip_serializing_if = "is_default")]
    pub match_label_keys: Vec<String>,
}

impl TopologySpreadConstraint {
    /// True if only nodes count that match the pod's nodeSelector and nodeAffinity.
    pub fn honors_affinity(&self) -> bool {
        self.node_affinity_policy != Some(NodeInclusionPolicy::Ignore)
    }

    /// True if only nodes count whose taints the pod tolerates.
    pub fn honors_taints(&self) -> bool {
        self.node_taints_policy == Some(NodeInclusionPolicy::Honor)
    }
}

/// The action for a pod that would exceed the skew.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum UnsatisfiableConstraintAction {
    /// The pod stays pending.
    #[default]
    DoNotSchedule,
    /// The pod is scheduled; nodes with a smaller skew rank higher.
    ScheduleAnyway,
}

/// Whether nodes that are not eligible for the pod are counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum NodeInclusionPolicy {
    /// They are not counted.
    #[default]
    Honor,
    /// They are counted.
    Ignore,
}

/// Whether a pod may preempt pods of lower priority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PreemptionPolicy {
    /// It may preempt them.
    #[default]
    PreemptLowerPriority,
    /// It waits for free resources; it is still scheduled before pods of lower priority.
    Never,
}

/// Keeps a pod from being scheduled until the gate is removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodSchedulingGate {
    /// Its name, unique within the pod.
    pub name: String,
}
