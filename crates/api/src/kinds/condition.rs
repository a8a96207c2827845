//! Conditions in an object's status.

use serde::{Deserialize, Serialize};

use crate::{Time, is_default};

/// A condition in an object's status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Condition {
    /// Type of the condition, such as `Available`.
    #[serde(rename = "type")]
    pub r#type: String,
    /// Whether the condition holds.
    pub status: ConditionStatus,
    /// When the condition was last checked.
    #[serde(skip_serializing_if = "is_default")]
    pub last_probe_time: Option<Time>,
    /// When any field of the condition last changed.
    #[serde(skip_serializing_if = "is_default")]
    pub last_update_time: Option<Time>,
    /// When `status` last changed.
    #[serde(skip_serializing_if = "is_default")]
    pub last_transition_time: Option<Time>,
    /// Short machine-readable cause, in CamelCase.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The cause, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// The generation that the condition describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
}

/// Whether a condition holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ConditionStatus {
    /// It is not known whether the condition holds.
    #[default]
    Unknown,
    /// It holds.
    True,
    /// It does not hold.
    False,
}
