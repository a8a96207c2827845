//! Replication controllers.

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, ObjectMeta, PodTemplateSpec, ReplicaSetStatus, StringMap, is_default};

/// Keeps a number of identical pods running; the predecessor of ReplicaSet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReplicationController {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ReplicationControllerSpec,
    /// Observed state.
    pub status: ReplicaSetStatus,
}

/// Desired state of a replication controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReplicationControllerSpec {
    /// How many pods there should be; 1 where not stated.
    pub replicas: i32,
    /// Seconds a pod must have been ready to count as available.
    #[serde(skip_serializing_if = "is_default")]
    pub min_ready_seconds: i32,
    /// Labels of its pods; those of the template where not stated.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
    pub selector: StringMap,
    /// Template for new pods.
    pub template: PodTemplateSpec,
}

impl Default for ReplicationControllerSpec {
    fn default() -> Self {
        Self {
            replicas: 1,
            min_ready_seconds: 0,
            selector: StringMap::new(),
            template: PodTemplateSpec::default(),
        }
    }
}

impl ReplicationControllerSpec {
    /// The selector in the form that other workloads have.
    pub fn label_selector(&self) -> LabelSelector {
        LabelSelector {
            match_labels: self.selector.clone(),
            ..LabelSelector::default()
        }
    }
}
