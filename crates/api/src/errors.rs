//! Collects the errors found in a document.

use crate::{FieldError, Reason, path::Path};

/// The most errors that are reported for one document.
const ERRORS_MAX: usize = 200;

/// Errors and warnings found so far; bounded.
#[derive(Debug, Default)]
pub(crate) struct Errors {
    errors: Vec<FieldError>,
    warnings: Vec<String>,
}

impl Errors {
    pub(crate) fn push(&mut self, path: &Path<'_>, reason: Reason, message: impl Into<String>) {
        if self.errors.len() < ERRORS_MAX {
            self.errors
                .push(FieldError::new(path.to_string(), reason, message));
        }
    }

    /// Adds an error about `value` if there is a `problem`.
    pub(crate) fn about(&mut self, path: &Path<'_>, value: &str, problem: Option<String>) {
        if let Some(problem) = problem {
            self.push(path, Reason::Invalid, format!("`{value}` {problem}"));
        }
    }

    /// Notes what Kubernetes accepts, and what is hardly meant or cannot be honoured.
    pub(crate) fn warn(&mut self, path: &Path<'_>, message: impl std::fmt::Display) {
        if self.warnings.len() < ERRORS_MAX {
            self.warnings.push(format!("{path}: {message}"));
        }
    }

    /// As [`Self::about`], with a warning.
    pub(crate) fn warn_about(&mut self, path: &Path<'_>, value: &str, problem: Option<String>) {
        if let Some(problem) = problem {
            self.warn(path, format!("`{value}` {problem}"));
        }
    }

    pub(crate) fn invalid(&mut self, path: &Path<'_>, message: impl Into<String>) {
        self.push(path, Reason::Invalid, message);
    }

    pub(crate) fn required(&mut self, path: &Path<'_>, message: impl Into<String>) {
        self.push(path, Reason::Required, message);
    }

    pub(crate) fn forbidden(&mut self, path: &Path<'_>, message: impl Into<String>) {
        self.push(path, Reason::Forbidden, message);
    }

    pub(crate) fn duplicate(&mut self, path: &Path<'_>, value: &str) {
        self.push(
            path,
            Reason::Duplicate,
            format!("`{value}` appears more than once"),
        );
    }

    pub(crate) fn immutable(&mut self, path: &Path<'_>, message: impl Into<String>) {
        self.push(path, Reason::Immutable, message);
    }

    pub(crate) fn into_findings(self) -> (Vec<FieldError>, Vec<String>) {
        (self.errors, self.warnings)
    }

    pub(crate) fn into_vec(self) -> Vec<FieldError> {
        self.errors
    }
}
