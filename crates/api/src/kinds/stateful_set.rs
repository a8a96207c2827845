//! Stateful sets.

use serde::{Deserialize, Serialize};

use crate::{
    Condition, IntOrString, LabelSelector, ObjectMeta, PersistentVolumeClaimTemplate,
    PersistentVolumeClaimVolumeSource, PodSpec, PodTemplateSpec, ReclaimPolicy, Volume, is_default,
    rollout::RolloutStatus,
};

/// Keeps pods with stable names running, numbered `NAME-0`, `NAME-1`, …, and never two pods of one name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct StatefulSet {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: StatefulSetSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: StatefulSetStatus,
}

/// Desired state of a stateful set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct StatefulSetSpec {
    /// How many pods there should be; 1 where not stated.
    pub replicas: i32,
    /// Selects the set's pods; must match the template's labels and may not change.
    pub selector: LabelSelector,
    /// Template for the pods; a change starts a rollout.
    pub template: PodTemplateSpec,
    /// The headless service under which the pods have DNS names, `POD.SERVICE.NAMESPACE.svc.cluster.local`; it may not
    /// change.
    #[serde(skip_serializing_if = "is_default")]
    pub service_name: String,
    /// Whether pods are created and deleted one by one or all at once.
    pub pod_management_policy: PodManagementPolicyType,
    /// How pods of the old template are replaced.
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "retainKeys")))]
    pub update_strategy: StatefulSetUpdateStrategy,
    /// Number of old revisions kept for `skep rollout undo`; 10 where not stated.
    pub revision_history_limit: i32,
    /// Seconds a pod must have been ready to count as available.
    #[serde(skip_serializing_if = "is_default")]
    pub min_ready_seconds: i32,
    /// Numbers of the pods; from 0 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub ordinals: Option<StatefulSetOrdinals>,
    /// Each pod gets a claim `TEMPLATE-POD` from each template. Templates may be added, and their sizes changed.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_claim_templates: Vec<PersistentVolumeClaimTemplate>,
    /// When these claims are deleted; never where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub persistent_volume_claim_retention_policy: ClaimRetentionPolicy,
}

impl Default for StatefulSetSpec {
    fn default() -> Self {
        Self {
            replicas: 1,
            selector: LabelSelector::default(),
            template: PodTemplateSpec::default(),
            service_name: String::new(),
            pod_management_policy: PodManagementPolicyType::default(),
            update_strategy: StatefulSetUpdateStrategy::default(),
            revision_history_limit: 10,
            min_ready_seconds: 0,
            ordinals: None,
            volume_claim_templates: Vec::new(),
            persistent_volume_claim_retention_policy: ClaimRetentionPolicy::default(),
        }
    }
}

/// Whether pods are created and deleted one by one or all at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PodManagementPolicyType {
    /// Each pod is created once all lower ones are available, and deleted once all higher ones are gone.
    #[default]
    OrderedReady,
    /// Pods are created and deleted without waiting for each other. Updates still follow the update strategy.
    Parallel,
}

/// How pods of the old template are replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct StatefulSetUpdateStrategy {
    /// By the set (RollingUpdate) or by hand (OnDelete).
    #[serde(rename = "type")]
    pub r#type: StatefulSetUpdateStrategyType,
    /// Limits of a rolling update; for RollingUpdate only.
    #[serde(skip_serializing_if = "is_default")]
    pub rolling_update: Option<RollingUpdateStatefulSetStrategy>,
}

/// How pods of the old template are replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum StatefulSetUpdateStrategyType {
    /// The set replaces them, the highest number first.
    #[default]
    RollingUpdate,
    /// A pod gets the new template once somebody has deleted the old one.
    OnDelete,
}

/// Limits of a rolling update.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RollingUpdateStatefulSetStrategy {
    /// Number of pods, from the first, that keep the old template; 0 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub partition: i32,
    /// Pods that may be unavailable during the rollout, a count or a percentage rounded up; 1 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub max_unavailable: Option<IntOrString>,
}

/// Numbers of the pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct StatefulSetOrdinals {
    /// The number of the first pod.
    pub start: i32,
}

/// When the claims of a stateful set are deleted. A pod that is replaced always keeps them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ClaimRetentionPolicy {
    /// Whether they are deleted with the set.
    pub when_deleted: ReclaimPolicy,
    /// Whether they are deleted with the pods that a smaller set no longer has.
    pub when_scaled: ReclaimPolicy,
}

impl StatefulSetSpec {
    /// Gives the pod of this name a volume for each claim template, in place of any volume of the same name.
    pub fn add_claims(&self, pod: &str, spec: &mut PodSpec) {
        for template in &self.volume_claim_templates {
            let name = &template.metadata.name;
            let source = PersistentVolumeClaimVolumeSource {
                claim_name: format!("{name}-{pod}"),
                read_only: false,
            };
            spec.volumes.retain(|volume| volume.name != *name);
            spec.volumes.push(Volume {
                name: name.clone(),
                persistent_volume_claim: Some(source),
                ..Volume::default()
            });
        }
    }
}

/// Observed state of a stateful set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct StatefulSetStatus {
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// Number of pods.
    pub replicas: i32,
    /// Number of ready pods.
    #[serde(skip_serializing_if = "is_default")]
    pub ready_replicas: i32,
    /// Number of pods of `currentRevision`.
    #[serde(skip_serializing_if = "is_default")]
    pub current_replicas: i32,
    /// Number of pods of `updateRevision`.
    #[serde(skip_serializing_if = "is_default")]
    pub updated_replicas: i32,
    /// Number of pods that have been ready for `minReadySeconds`.
    #[serde(skip_serializing_if = "is_default")]
    pub available_replicas: i32,
    /// The controller revision that was rolled out last.
    #[serde(skip_serializing_if = "is_default")]
    pub current_revision: String,
    /// The controller revision of the current template.
    #[serde(skip_serializing_if = "is_default")]
    pub update_revision: String,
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
