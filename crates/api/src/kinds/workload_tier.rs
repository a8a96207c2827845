//! Workload tiers.

use serde::{Deserialize, Serialize};

use crate::{IntOrString, ObjectMeta, UnsatisfiableConstraintAction, is_default};

/// Defaults for a class of workloads. Pods with the label `skep.io/tier` take from their tier what they do not state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct WorkloadTier {
    /// Name, labels and the like; the name is the value of the pods' label `skep.io/tier`.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: WorkloadTierSpec,
}

/// Desired state of a workload tier: defaults for its pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct WorkloadTierSpec {
    /// Purpose of the tier, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub description: String,
    /// Disruption budget created for each workload, unless one of yours selects its pods.
    #[serde(skip_serializing_if = "is_default")]
    pub disruption_budget: Option<TierDisruptionBudget>,
    /// Topology spread of a workload's pods, unless they state a spread or affinity between pods.
    #[serde(skip_serializing_if = "is_default")]
    pub spread: Option<TierSpread>,
    /// Priority class of pods that name none.
    #[serde(skip_serializing_if = "is_default")]
    pub priority_class_name: String,
    /// Node pool of pods that select none: a value of the nodes' label `skep.io/pool`.
    #[serde(skip_serializing_if = "is_default")]
    pub node_pool: String,
    /// Requests of containers that state a limit and no request, in percent of the limit.
    #[serde(skip_serializing_if = "is_default")]
    pub requests_percent_of_limits: Option<i32>,
}

/// The disruption budget of a workload; exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TierDisruptionBudget {
    /// Number of pods that must stay healthy, a count or a percentage rounded up.
    #[serde(skip_serializing_if = "is_default")]
    pub min_available: Option<IntOrString>,
    /// Number of pods that may be missing or unhealthy, a count or a percentage rounded up.
    #[serde(skip_serializing_if = "is_default")]
    pub max_unavailable: Option<IntOrString>,
}

/// Topology spread of a workload's pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TierSpread {
    /// Node label that defines the domains: `topology.kubernetes.io/zone`, `kubernetes.io/hostname`, …
    pub topology_key: String,
    /// The largest allowed difference between a domain's number of pods and the smallest one; 1 where not stated.
    pub max_skew: i32,
    /// The action for a pod that would exceed the skew; it stays pending where not stated.
    pub when_unsatisfiable: UnsatisfiableConstraintAction,
}

impl Default for TierSpread {
    fn default() -> Self {
        Self {
            topology_key: String::new(),
            max_skew: 1,
            when_unsatisfiable: UnsatisfiableConstraintAction::DoNotSchedule,
        }
    }
}
