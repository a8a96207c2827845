//! Limit ranges.

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, ResourceList, is_default};

/// Limits the resources of single pods and containers in a namespace, and sets defaults for containers that state none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LimitRange {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: LimitRangeSpec,
}

/// Desired state of a limit range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LimitRangeSpec {
    /// The limits, one entry for each type.
    pub limits: Vec<LimitRangeItem>,
}

/// Limits and defaults for each container, or for pods as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LimitRangeItem {
    /// The type of object that the entry applies to.
    #[serde(rename = "type")]
    pub r#type: LimitType,
    /// The highest limit.
    #[serde(skip_serializing_if = "is_default")]
    pub max: ResourceList,
    /// The lowest request.
    #[serde(skip_serializing_if = "is_default")]
    pub min: ResourceList,
    /// The limit of containers that state none; for Container only.
    #[serde(skip_serializing_if = "is_default")]
    pub default: ResourceList,
    /// The request of containers that state none; the limit where not stated. For Container only.
    #[serde(skip_serializing_if = "is_default")]
    pub default_request: ResourceList,
    /// The highest ratio of limit to request.
    #[serde(skip_serializing_if = "is_default")]
    pub max_limit_request_ratio: ResourceList,
}

/// The type of object that limits apply to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum LimitType {
    /// Each container.
    #[default]
    Container,
    /// The containers of a pod together.
    Pod,
    /// Each claim, by its `storage`.
    PersistentVolumeClaim,
}
