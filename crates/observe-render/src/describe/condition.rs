//! The conditions of an object's status.

use skep_api::Condition;

use super::page::Page;

/// Each condition with its message.
pub(super) fn conditions(page: &mut Page, conditions: &[Condition]) {
    for condition in conditions {
        let text = format!("{:?}: {}", condition.status, condition.message);
        page.field(0, &condition.r#type, text.trim_end_matches(": "));
    }
}
