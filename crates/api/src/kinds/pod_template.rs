//! Pod templates as objects of their own.

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, PodTemplateSpec, default, errors::Errors, kind::Rules, path::Path, validate};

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

impl Rules for PodTemplate {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::pod::spec(
            &mut self.template.spec,
            &Path::ROOT.field("template.spec"),
            warnings,
        );
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::pod::any_template(&self.template, &root.field("template"), errors);
    }
}
