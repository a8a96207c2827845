//! Warnings about annotations that do not apply.

use skep_net_gateway::nginx::OptionSupport;

use crate::report::cut;

/// The most of a value that a warning quotes.
const VALUE_BYTES_MAX: usize = 120;

/// An annotation that has no effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Warning {
    /// See [`crate::Notice::reason`].
    pub(crate) reason: &'static str,
    pub(crate) message: String,
}

/// Why an annotation was rejected.
#[derive(Debug)]
pub(super) enum AnnotationError {
    /// Its value is invalid; describes valid ones.
    Value(String),
    /// The annotation applies, except for the part that this describes.
    Partly(String),
    /// The annotation is not implemented.
    Name,
}

impl Warning {
    /// The warning about an annotation; `None` if it needs none.
    pub(super) fn of(
        key: &str,
        value: &str,
        error: AnnotationError,
        support: Option<OptionSupport>,
        is_missing_guard: bool,
    ) -> Option<Self> {
        let is_off = ["", "false", "off"].contains(&value.trim());
        let (is_guard, problem) = match error {
            AnnotationError::Partly(problem) => {
                return Some(Self {
                    reason: "Ignored",
                    message: format!("annotation {key}: {problem}"),
                });
            }
            AnnotationError::Value(right) => {
                let is_guard = is_missing_guard || support == Some(OptionSupport::Guard);
                (
                    is_guard,
                    format!("`{}`: {right}", cut(value.trim(), VALUE_BYTES_MAX)),
                )
            }
            AnnotationError::Name
                if !is_missing_guard && (is_off || support == Some(OptionSupport::Needless)) =>
            {
                return None;
            }
            AnnotationError::Name if support.is_some() => {
                (is_missing_guard, "skep does not implement it".to_owned())
            }
            AnnotationError::Name => (is_missing_guard, "skep does not know it".to_owned()),
        };
        let (reason, effect) = if is_guard {
            ("Refused", "its routes are not served, as it guards them")
        } else {
            ("Ignored", "it has no effect")
        };
        Some(Self {
            reason,
            message: format!("annotation {key}: {problem}: {effect}"),
        })
    }
}
