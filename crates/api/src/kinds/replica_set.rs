//! Replica sets.

use serde::{Deserialize, Serialize};

use crate::{Condition, LabelSelector, ObjectMeta, PodTemplateSpec, is_default};

/// Keeps a number of identical pods running.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReplicaSet {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ReplicaSetSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: ReplicaSetStatus,
}

/// Desired state of a replica set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReplicaSetSpec {
    /// How many pods there should be; 1 where not stated.
    pub replicas: i32,
    /// Seconds a pod must have been ready to count as available.
    #[serde(skip_serializing_if = "is_default")]
    pub min_ready_seconds: i32,
    /// Selects the replica set's pods; must match the template's labels.
    pub selector: LabelSelector,
    /// Template for new pods.
    pub template: PodTemplateSpec,
}

impl Default for ReplicaSetSpec {
    fn default() -> Self {
        Self {
            replicas: 1,
            min_ready_seconds: 0,
            selector: LabelSelector::default(),
            template: PodTemplateSpec::default(),
        }
    }
}

/// Observed state of a replica set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReplicaSetStatus {
    /// Number of pods.
    pub replicas: i32,
    /// Number of pods with all labels of the template.
    #[serde(skip_serializing_if = "is_default")]
    pub fully_labeled_replicas: i32,
    /// Number of ready pods.
    #[serde(skip_serializing_if = "is_default")]
    pub ready_replicas: i32,
    /// Number of pods that have been ready for `minReadySeconds`.
    #[serde(skip_serializing_if = "is_default")]
    pub available_replicas: i32,
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// Conditions, one for each type.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// Number of pods that are being deleted and have not ended yet.
    #[serde(skip_serializing_if = "is_default")]
    pub terminating_replicas: Option<i32>,
}
