//! Pod disruption budgets.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Condition, IntOrString, LabelSelector, ObjectMeta, StringMap, Time, is_default};

/// Limits voluntary disruptions: how many of the selected pods may be evicted at the same time, as by `skep drain`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodDisruptionBudget {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: PodDisruptionBudgetSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: PodDisruptionBudgetStatus,
}

/// Desired state of a disruption budget; `minAvailable` and `maxUnavailable` exclude each other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodDisruptionBudgetSpec {
    /// Number of pods that must stay healthy, a count or a percentage rounded up.
    #[serde(skip_serializing_if = "is_default")]
    pub min_available: Option<IntOrString>,
    /// Number of pods that may be missing or unhealthy, a count or a percentage rounded up.
    #[serde(skip_serializing_if = "is_default")]
    pub max_unavailable: Option<IntOrString>,
    /// Selects pods of the namespace: none where left out, all where empty.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "replace")))]
    pub selector: Option<LabelSelector>,
    /// When pods that run but are not ready may be evicted; IfHealthyBudget where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub unhealthy_pod_eviction_policy: Option<UnhealthyPodEvictionPolicy>,
}

/// When pods that run but are not ready may be evicted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum UnhealthyPodEvictionPolicy {
    /// Only while enough other pods are healthy.
    #[default]
    IfHealthyBudget,
    /// Always.
    AlwaysAllow,
}

/// Observed state of a disruption budget.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodDisruptionBudgetStatus {
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// Pods whose eviction was granted but not yet observed, with the time of the grant.
    #[serde(skip_serializing_if = "is_default")]
    pub disrupted_pods: BTreeMap<String, Time>,
    /// Number of pods that may be evicted now.
    pub disruptions_allowed: i32,
    /// Number of healthy pods.
    pub current_healthy: i32,
    /// Number of pods that must stay healthy.
    pub desired_healthy: i32,
    /// Number of pods that the budget counts.
    pub expected_pods: i32,
    /// Conditions: DisruptionAllowed.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
}

impl PodDisruptionBudget {
    /// True if the budget selects pods with these labels.
    pub fn selects(&self, labels: &StringMap) -> bool {
        self.spec
            .selector
            .as_ref()
            .is_some_and(|selector| selector.matches(labels))
    }
}
