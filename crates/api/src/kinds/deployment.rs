//! Deployments.

use serde::{Deserialize, Serialize};

use crate::{
    Condition, IntOrString, LabelSelector, ObjectMeta, PodTemplateSpec, is_default, rollout::RolloutStatus,
};

/// Keeps pods running and rolls out changes of their template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Deployment {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: DeploymentSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: DeploymentStatus,
}

/// Desired state of a deployment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DeploymentSpec {
    /// How many pods there should be; 1 where not stated.
    pub replicas: i32,
    /// Selects the deployment's pods; must match the template's labels and may not change.
    pub selector: LabelSelector,
    /// Template for the pods; a change starts a rollout.
    pub template: PodTemplateSpec,
    /// How pods of the old template are replaced.
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "retainKeys")))]
    pub strategy: DeploymentStrategy,
    /// Seconds a pod must have been ready to count as available.
    #[serde(skip_serializing_if = "is_default")]
    pub min_ready_seconds: i32,
    /// Number of old replica sets kept for `skep rollout undo`; 10 where not stated.
    pub revision_history_limit: i32,
    /// True pauses rollouts: changes of the template have no effect yet.
    #[serde(skip_serializing_if = "is_default")]
    pub paused: bool,
    /// Seconds without progress after which a rollout is reported as failed; 600 where not stated.
    pub progress_deadline_seconds: i32,
}

impl Default for DeploymentSpec {
    fn default() -> Self {
        Self {
            replicas: 1,
            selector: LabelSelector::default(),
            template: PodTemplateSpec::default(),
            strategy: DeploymentStrategy::default(),
            min_ready_seconds: 0,
            revision_history_limit: 10,
            paused: false,
            progress_deadline_seconds: 600,
        }
    }
}

/// How pods of the old template are replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DeploymentStrategy {
    /// All at once (Recreate) or step by step (RollingUpdate).
    #[serde(rename = "type")]
    pub r#type: DeploymentStrategyType,
    /// Limits of a rolling update; for RollingUpdate only.
    #[serde(skip_serializing_if = "is_default")]
    pub rolling_update: Option<RollingUpdateDeployment>,
}

/// How pods of the old template are replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum DeploymentStrategyType {
    /// New pods start while old ones stop, within the limits of `rollingUpdate`.
    #[default]
    RollingUpdate,
    /// All old pods stop before the first new one starts.
    Recreate,
}

/// Limits of a rolling update; they may not both be 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RollingUpdateDeployment {
    /// Pods that may be unavailable during the rollout, a count or a percentage rounded down; 25% where not stated.
    pub max_unavailable: IntOrString,
    /// Pods that may exist above `replicas` during the rollout, a count or a percentage rounded up; 25% where not stated.
    pub max_surge: IntOrString,
}

impl Default for RollingUpdateDeployment {
    fn default() -> Self {
        Self {
            max_unavailable: IntOrString::from("25%"),
            max_surge: IntOrString::from("25%"),
        }
    }
}

/// Observed state of a deployment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DeploymentStatus {
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// Number of pods, of every revision.
    #[serde(skip_serializing_if = "is_default")]
    pub replicas: i32,
    /// Number of pods with the current template.
    #[serde(skip_serializing_if = "is_default")]
    pub updated_replicas: i32,
    /// Number of ready pods.
    #[serde(skip_serializing_if = "is_default")]
    pub ready_replicas: i32,
    /// Number of pods that have been ready for `minReadySeconds`.
    #[serde(skip_serializing_if = "is_default")]
    pub available_replicas: i32,
    /// Number of pods still missing for all to be available.
    #[serde(skip_serializing_if = "is_default")]
    pub unavailable_replicas: i32,
    /// Conditions: Available, Progressing, ReplicaFailure.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// Progress of the rollout: stable revision, step and checks.
    #[serde(skip_serializing_if = "is_default")]
    pub rollout: Option<RolloutStatus>,
    /// Number of hash collisions in the names of the deployment's replica sets.
    #[serde(skip_serializing_if = "is_default")]
    pub collision_count: Option<i32>,
    /// Number of pods that are being deleted and have not ended yet.
    #[serde(skip_serializing_if = "is_default")]
    pub terminating_replicas: Option<i32>,
}
