//! An error in one field of a document.

use std::fmt;

use serde::{Deserialize, Serialize};

/// An error in one field of a document, displayed as `path: message`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldError {
    /// Path of the field, such as `spec.template.spec.containers[0].ports[1].containerPort`; empty for the whole document.
    pub field: String,
    /// The cause, for programs.
    pub reason: Reason,
    /// The problem and its remedy, for people.
    pub message: String,
}

/// Why a field is refused, for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Reason {
    /// The field is required.
    Required,
    /// The value is invalid.
    Invalid,
    /// The field does not exist.
    Unknown,
    /// Kubernetes has the field, skep does not implement it.
    NotImplemented,
    /// The field is immutable.
    Immutable,
    /// The value is a duplicate.
    Duplicate,
    /// The value is too long.
    TooLong,
    /// The value has the wrong type.
    WrongType,
    /// The value is none of the supported ones.
    NotSupported,
    /// The field may not be set here.
    Forbidden,
    /// A disruption budget forbids the eviction.
    DisruptionBudget,
    /// The eviction has to wait for a replacement pod.
    StartFirst,
    /// Another field manager owns the field.
    FieldManagerConflict,
}

impl FieldError {
    /// An error at `field`.
    pub fn new(field: impl Into<String>, reason: Reason, message: impl Into<String>) -> Self {
        Self {
            field: field.into(),
            reason,
            message: message.into(),
        }
    }
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.field.is_empty() {
            write!(f, "{}: ", self.field)?;
        }
        f.write_str(&self.message)
    }
}

impl std::error::Error for FieldError {}

impl Reason {
    /// The name in `skep.v1.FieldError.reason`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Required => "Required",
            Self::Invalid => "Invalid",
            Self::Unknown => "Unknown",
            Self::NotImplemented => "NotImplemented",
            Self::Immutable => "Immutable",
            Self::Duplicate => "Duplicate",
            Self::TooLong => "TooLong",
            Self::WrongType => "WrongType",
            Self::NotSupported => "NotSupported",
            Self::Forbidden => "Forbidden",
            Self::DisruptionBudget => "DisruptionBudget",
            Self::StartFirst => "StartFirst",
            Self::FieldManagerConflict => "FieldManagerConflict",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
