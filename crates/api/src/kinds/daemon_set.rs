//! Daemon sets.

use serde::{Deserialize, Serialize};

use crate::{
    Condition, IntOrString, LabelSelector, ObjectMeta, PodTemplateSpec, is_default, rollout::RolloutStatus,
};

/// Keeps one pod running on every node that fits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DaemonSet {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: DaemonSetSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: DaemonSetStatus,
}

/// Desired state of a daemon set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DaemonSetSpec {
    /// Selects the set's pods; must match the template's labels and may not change.
    pub selector: LabelSelector,
    /// Template for the pods; its node selector and affinity choose the nodes. A change starts a rollout.
    pub template: PodTemplateSpec,
    /// How pods of the old template are replaced.
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "retainKeys")))]
    pub update_strategy: DaemonSetUpdateStrategy,
    /// Seconds a pod must have been ready to count as available.
    #[serde(skip_serializing_if = "is_default")]
    pub min_ready_seconds: i32,
    /// Number of old revisions kept for `skep rollout undo`; 10 where not stated.
    pub revision_history_limit: i32,
}

impl Default for DaemonSetSpec {
    fn default() -> Self {
        Self {
            selector: LabelSelector::default(),
            template: PodTemplateSpec::default(),
            update_strategy: DaemonSetUpdateStrategy::default(),
            min_ready_seconds: 0,
            revision_history_limit: 10,
        }
    }
}

/// How pods of the old template are replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DaemonSetUpdateStrategy {
    /// By the set (RollingUpdate) or by hand (OnDelete).
    #[serde(rename = "type")]
    pub r#type: DaemonSetUpdateStrategyType,
    /// Limits of a rolling update; for RollingUpdate only.
    #[serde(skip_serializing_if = "is_default")]
    pub rolling_update: Option<RollingUpdateDaemonSet>,
}

/// How pods of the old template are replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum DaemonSetUpdateStrategyType {
    /// The set replaces them, within the limits of `rollingUpdate`.
    #[default]
    RollingUpdate,
    /// A node gets a pod of the new template once somebody has deleted the old one.
    OnDelete,
}

/// Limits of a rolling update; exactly one of them is more than 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RollingUpdateDaemonSet {
    /// Nodes whose pod may be unavailable during the rollout, a count or a percentage rounded up; 1 where `maxSurge` is not
    /// stated either.
    #[serde(skip_serializing_if = "is_default")]
    pub max_unavailable: Option<IntOrString>,
    /// Nodes on which the new pod starts before the old one ends, a count or a percentage rounded up; 0 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub max_surge: Option<IntOrString>,
}

/// Observed state of a daemon set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DaemonSetStatus {
    /// Number of nodes that should have a pod and do.
    pub current_number_scheduled: i32,
    /// Number of nodes that have a pod and should not.
    pub number_misscheduled: i32,
    /// Number of nodes that should have a pod.
    pub desired_number_scheduled: i32,
    /// Number of nodes that should have a pod, and whose pod is ready.
    pub number_ready: i32,
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// Number of nodes whose pod has the current template.
    #[serde(skip_serializing_if = "is_default")]
    pub updated_number_scheduled: i32,
    /// Number of nodes whose pod has been ready for `minReadySeconds`.
    #[serde(skip_serializing_if = "is_default")]
    pub number_available: i32,
    /// Number of nodes that should have a pod, and whose pod is not available.
    #[serde(skip_serializing_if = "is_default")]
    pub number_unavailable: i32,
    /// How often a revision needed another name because its own was taken.
    #[serde(skip_serializing_if = "is_default")]
    pub collision_count: Option<i32>,
    /// Conditions, one for each type.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// Progress of the rollout: stable revision, step and checks.
    #[serde(skip_serializing_if = "is_default")]
    pub rollout: Option<RolloutStatus>,
}
