//! The error of an invalid scenario.

use skep_api::yaml;

/// Why a scenario is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScenarioError {
    /// The text is not YAML.
    #[error(transparent)]
    Text(#[from] yaml::YamlError),
    /// A field is invalid.
    #[error("{place}: {why}")]
    Field {
        /// Path of the field, such as `steps[2]`.
        place: String,
        /// The problem and its remedy.
        why: String,
    },
}

impl ScenarioError {
    pub(crate) fn at(place: impl Into<String>, why: impl Into<String>) -> Self {
        Self::Field {
            place: place.into(),
            why: why.into(),
        }
    }
}
