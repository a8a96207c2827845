//! Patches: strategic merge, JSON patch, JSON merge patch (RFC 7386), the three-way merge of `apply`, and server-side apply.

pub mod json_patch;
mod keys;
pub mod last_applied;
pub mod managed;
mod remains;
mod strategic;
mod three_way;

use serde_json::{Map, Value};

pub use self::{
    keys::{is_boolean, is_set, list_key},
    remains::drop_remains,
    strategic::strategic,
    three_way::three_way,
};

/// The annotation with the document last applied.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Why a patch cannot be merged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MergeError {
    /// The document or the patch is not a mapping.
    #[error("a patch must be a mapping")]
    NotAMapping,
    /// A directive such as `$patch` has an invalid value.
    #[error("{field}: {problem}")]
    Directive {
        /// Path of the directive.
        field: String,
        /// The description of the problem.
        problem: String,
    },
    /// An item of a keyed list lacks its merge key.
    #[error("{field}: has no `{key}`, by which items of this list are merged")]
    MissingKey {
        /// Path of the item.
        field: String,
        /// The missing key.
        key: &'static str,
    },
}

/// JSON merge patch (RFC 7386): mappings are merged, `null` removes, everything else replaces.
pub fn merge_patch(current: &Value, patch: &Value) -> Value {
    let Value::Object(patch) = patch else {
        return patch.clone();
    };
    let mut merged = match current {
        Value::Object(current) => current.clone(),
        _ => Map::new(),
    };
    for (name, change) in patch {
        if change.is_null() {
            merged.remove(name);
        } else {
            let field = merge_patch(merged.get(name).unwrap_or(&Value::Null), change);
            merged.insert(name.clone(), field);
        }
    }
    Value::Object(merged)
}
