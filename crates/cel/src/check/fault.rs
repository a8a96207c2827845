//! [`Fault`]: a finding of the checker.

use skep_api::{FieldError, Reason};

use crate::CompileError;

/// An expression that kube-apiserver would refuse.
#[derive(Debug)]
pub struct Fault {
    /// The path of the field that holds the expression, and the error message.
    pub error: FieldError,
    /// True if it cannot even be parsed.
    pub is_syntax: bool,
    source: String,
}

impl Fault {
    pub(super) fn new(path: String, source: &str, reason: Reason, message: String) -> Self {
        Self {
            error: FieldError::new(path, reason, message),
            is_syntax: false,
            source: source.to_owned(),
        }
    }

    pub(super) fn of_compilation(path: String, source: &str, error: &CompileError) -> Self {
        Self {
            is_syntax: matches!(error, CompileError::Syntax(_)),
            ..Self::new(path, source, Reason::Invalid, error.to_string())
        }
    }

    /// True for the same fault of the same expression, wherever in its object it stands.
    pub fn is_like(&self, other: &Self) -> bool {
        self.source == other.source && self.error.message == other.error.message
    }
}
