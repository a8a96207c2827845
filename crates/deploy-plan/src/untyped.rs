//! Reads JSON that is not decoded: the output of Docker and Helm, and manifests that have to pass through unchanged.

use serde_json::Value;

/// The items of a list; none for other values.
pub fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// A text; empty for other values.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
