//! Horizontal pod autoscalers.

use serde::{Deserialize, Serialize};

use crate::{
    Condition, CrossVersionObjectReference, MetricSpec, MetricStatus, ObjectMeta, Quantity, Time, is_default,
};

/// Sets the replicas of a workload from metrics. The annotation `skep.io/metrics` specifies where custom metrics come from, and
/// `skep.io/windows` gives other bounds for certain hours.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HorizontalPodAutoscaler {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: HorizontalPodAutoscalerSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: HorizontalPodAutoscalerStatus,
}

/// Desired state of an autoscaler.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HorizontalPodAutoscalerSpec {
    /// The workload to scale, in the same namespace.
    pub scale_target_ref: CrossVersionObjectReference,
    /// Lower bound; 1 where not stated. 0 needs an Object or External metric, or a time window.
    #[serde(skip_serializing_if = "is_default")]
    pub min_replicas: Option<i32>,
    /// Upper bound.
    pub max_replicas: i32,
    /// The metric that needs the most replicas decides. Without metrics and time windows: 80% of the requested CPU.
    #[serde(skip_serializing_if = "is_default")]
    pub metrics: Vec<MetricSpec>,
    /// Limits the speed of scaling.
    #[serde(skip_serializing_if = "is_default")]
    pub behavior: Option<HorizontalPodAutoscalerBehavior>,
}

/// Limits the speed of scaling in each direction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HorizontalPodAutoscalerBehavior {
    /// By default at once, by 4 pods or 100% in 15 s, whichever is more.
    #[serde(skip_serializing_if = "is_default")]
    pub scale_up: Option<HpaScalingRules>,
    /// By default to the highest recommendation of the last 300 s.
    #[serde(skip_serializing_if = "is_default")]
    pub scale_down: Option<HpaScalingRules>,
}

/// Limits the speed of scaling in one direction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HpaScalingRules {
    /// The most cautious recommendation of this time is followed; at most 3600.
    #[serde(skip_serializing_if = "is_default")]
    pub stabilization_window_seconds: Option<i32>,
    /// Which of the policies applies; Max where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub select_policy: Option<ScalingPolicySelect>,
    /// Rate limits.
    #[serde(skip_serializing_if = "is_default")]
    pub policies: Vec<HpaScalingPolicy>,
    /// Relative deviation from the target that causes no scaling; 0.1 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub tolerance: Option<Quantity>,
}

/// Which of several rate limits applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ScalingPolicySelect {
    /// The one that allows the largest change.
    #[default]
    Max,
    /// The one that allows the smallest change.
    Min,
    /// No scaling in this direction.
    Disabled,
}

/// A rate limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HpaScalingPolicy {
    /// The unit of `value`.
    pub r#type: HpaScalingPolicyType,
    /// The largest change within the period.
    pub value: i32,
    /// From 1 to 1800.
    pub period_seconds: i32,
}

/// The unit of a rate limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum HpaScalingPolicyType {
    /// A number of pods.
    #[default]
    Pods,
    /// A percentage of the replicas at the start of the period.
    Percent,
}

/// Observed state of an autoscaler.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HorizontalPodAutoscalerStatus {
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// When the autoscaler last changed the replicas.
    #[serde(skip_serializing_if = "is_default")]
    pub last_scale_time: Option<Time>,
    /// The workload's replicas before the last decision.
    #[serde(skip_serializing_if = "is_default")]
    pub current_replicas: i32,
    /// The workload's replicas after the last decision.
    pub desired_replicas: i32,
    /// The last readings, in the order of `spec.metrics`; a failed metric has only its type.
    #[serde(skip_serializing_if = "is_default")]
    pub current_metrics: Vec<MetricStatus>,
    /// Conditions: AbleToScale, ScalingActive, ScalingLimited, ScaledToZero.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// Sentences for people: why the workload has this size, and what it would be without each limit.
    #[serde(skip_serializing_if = "is_default")]
    pub explanation: Vec<String>,
    /// The minimum of the open time window. When that ends, the replicas that it has held go at once.
    #[serde(skip_serializing_if = "is_default")]
    pub window_min_replicas: Option<i32>,
}

impl HorizontalPodAutoscalerSpec {
    /// The rules for scaling up, with the default policies where none are stated.
    pub fn scale_up(&self) -> HpaScalingRules {
        let stated = self
            .behavior
            .as_ref()
            .and_then(|behavior| behavior.scale_up.as_ref());
        filled(
            stated,
            0,
            &[
                (HpaScalingPolicyType::Pods, 4),
                (HpaScalingPolicyType::Percent, 100),
            ],
        )
    }

    /// The rules for scaling down, with the default policies where none are stated.
    pub fn scale_down(&self) -> HpaScalingRules {
        let stated = self
            .behavior
            .as_ref()
            .and_then(|behavior| behavior.scale_down.as_ref());
        filled(stated, 300, &[(HpaScalingPolicyType::Percent, 100)])
    }
}

fn filled(
    stated: Option<&HpaScalingRules>,
    window_seconds: i32,
    policies: &[(HpaScalingPolicyType, i32)],
) -> HpaScalingRules {
    let mut rules = stated.cloned().unwrap_or_default();
    rules.stabilization_window_seconds.get_or_insert(window_seconds);
    rules.select_policy.get_or_insert_default();
    if rules.policies.is_empty() {
        rules
            .policies
            .extend(policies.iter().map(|&(r#type, value)| HpaScalingPolicy {
                r#type,
                value,
                period_seconds: 15,
            }));
    }
    rules
}
