//! The failure and success policies of a job.

use serde::{Deserialize, Serialize};

use crate::{ConditionStatus, is_default};

/// The handling of a job's failed pods. The first rule that matches decides; without one, the failure counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodFailurePolicy {
    /// The rules, in this order; at most 20.
    pub rules: Vec<PodFailurePolicyRule>,
}

/// A rule for failures with certain exit codes, or for pods with certain conditions; exactly one of the two.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodFailurePolicyRule {
    /// The action for a matching failure; required.
    pub action: Option<PodFailurePolicyAction>,
    /// Matches the exit codes of containers.
    #[serde(skip_serializing_if = "is_default")]
    pub on_exit_codes: Option<PodFailurePolicyOnExitCodesRequirement>,
    /// Matches conditions of the pod; one of them suffices.
    #[serde(skip_serializing_if = "is_default")]
    pub on_pod_conditions: Vec<PodFailurePolicyOnPodConditionsPattern>,
}

/// The action of a job when one of its pods fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PodFailurePolicyAction {
    /// The job fails, and its other pods are stopped.
    FailJob,
    /// The pod's index fails and is not tried again; needs `backoffLimitPerIndex`.
    FailIndex,
    /// The pod is replaced, and the failure does not count.
    Ignore,
    /// The pod is replaced, and the failure counts towards `backoffLimit`.
    Count,
}

/// Matches a pod if a container failed with one of these exit codes, or with another one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodFailurePolicyOnExitCodesRequirement {
    /// The container; every container and init container where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub container_name: String,
    /// How the exit code is compared with `values`; required.
    pub operator: Option<PodFailurePolicyOnExitCodesOperator>,
    /// The exit codes, in ascending order. A container that exits with 0 never matches.
    pub values: Vec<i32>,
}

/// How an exit code is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PodFailurePolicyOnExitCodesOperator {
    /// It is one of the values.
    In,
    /// It is none of the values.
    NotIn,
}

/// Matches a pod by one of its conditions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodFailurePolicyOnPodConditionsPattern {
    /// The condition's type, such as DisruptionTarget for a pod that was evicted.
    #[serde(rename = "type")]
    pub r#type: String,
    /// The condition's status; True where not stated.
    pub status: ConditionStatus,
}

impl Default for PodFailurePolicyOnPodConditionsPattern {
    fn default() -> Self {
        Self {
            r#type: String::new(),
            status: ConditionStatus::True,
        }
    }
}

/// When an Indexed job is complete before all its indexes have succeeded: once one of the rules is met.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SuccessPolicy {
    /// The rules; at most 20.
    pub rules: Vec<SuccessPolicyRule>,
}

/// Indexes that have to succeed, a number of them, or a number out of certain indexes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SuccessPolicyRule {
    /// The indexes that count, such as `0,2-4`; all where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub succeeded_indexes: String,
    /// How many of them have to succeed; all where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub succeeded_count: Option<i32>,
}
