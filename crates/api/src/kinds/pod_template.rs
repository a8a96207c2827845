//! Pod templates as objects of their own.

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, PodTemplateSpec};

/// A template from which other programs create pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodTemplate {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The template.
    pub template: PodTemplateSpec,
}
