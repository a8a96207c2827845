//! The error of an invalid scenario.

use skep_api::yaml;

/// Why a scenario is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScenarioError {
    /// The text is not YAML.
    #[error(transparent)]
    Text(#[from] yaml::YamlError),
    /// A field is invalid.
    #[error("{field_path}: {why}")]
    Field {
        /// Path of the field, such as `steps[2]`.
        field_path: String,
        /// The problem and its remedy.
        why: String,
    },
}

impl ScenarioError {
    pub(crate) fn at(field_path: impl Into<String>, why: impl Into<String>) -> Self {
        Self::Field {
            field_path: field_path.into(),
            why: why.into(),
        }
    }
}
