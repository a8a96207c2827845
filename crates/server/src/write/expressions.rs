//! Admission of CEL: the expressions of definitions, policies and webhooks have to pass the checker, and custom objects have to
//! satisfy the rules of their definitions.

use skep_api::{Object, admit::Validation};
use skep_cel::{check, rules};

use super::{admission, view::View};
use crate::failure::Failure;

const WARNINGS_MAX: usize = 20;

/// Returns warnings about the faults that pass: those that the stored object has too, and without validation all but syntax errors.
pub(super) fn admit(view: &View<'_>, new: &Object, validation: Validation) -> Result<Vec<String>, Failure> {
    let mut errors = match view.schema() {
        Some(schema) => rules::violations(schema, &view.content(new), view.before.as_ref()),
        None => Vec::new(),
    };
    let found = check::faults(new);
    let stored = view
        .live
        .filter(|_| !found.is_empty())
        .map_or_default(check::faults);
    let mut warnings = Vec::new();
    for fault in found {
        let is_waived = matches!(validation, Validation::Ignore) && !fault.is_syntax;
        if !is_waived && !stored.iter().any(|known| known.is_like(&fault)) {
            errors.push(fault.error);
        } else if warnings.len() < WARNINGS_MAX {
            warnings.push(fault.error.to_string());
        }
    }
    if errors.is_empty() {
        Ok(warnings)
    } else {
        Err(admission::invalid(Some(new.kind()), new.key(), errors))
    }
}
