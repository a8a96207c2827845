//! Priority classes.

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, PreemptionPolicy, is_default};

/// Names a priority: pods with a higher value are scheduled first and may preempt others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PriorityClass {
    /// Name, labels and the like; names with the prefix `system-` are reserved.
    pub metadata: ObjectMeta,
    /// The priority of pods of this class, at most 1000000000; it may not change.
    pub value: i32,
    /// True for the class of pods that name none; at most one class.
    #[serde(skip_serializing_if = "is_default")]
    pub global_default: bool,
    /// Purpose of the class, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub description: String,
    /// Whether pods of the class may preempt others; PreemptLowerPriority where not stated. It may not change.
    #[serde(skip_serializing_if = "is_default")]
    pub preemption_policy: Option<PreemptionPolicy>,
}

impl PriorityClass {
    /// The highest value of classes that are not reserved.
    pub const VALUE_MAX: i32 = 1_000_000_000;

    /// Name prefix of reserved classes.
    pub const SYSTEM_PREFIX: &'static str = "system-";

    /// Class of pods that the cluster depends on.
    pub const CLUSTER_CRITICAL: &'static str = "system-cluster-critical";

    /// Class of pods that their node depends on.
    pub const NODE_CRITICAL: &'static str = "system-node-critical";
}
