//! Unknown fields in the metadata of embedded objects. Earlier releases stored them, so even strict validation must not refuse
//! them when a manifest is applied again or a backup is restored.

use serde_json::Value;
use skep_api::custom::prune_embedded_metadata;

const WARNINGS_MAX: usize = 20;

/// Removes them from a custom object, and returns warnings.
pub(super) fn drop_unknown(schema: &Value, document: &mut Value) -> Vec<String> {
    let dropped = prune_embedded_metadata(document, schema);
    let warning =
        |name| format!("the metadata of an embedded object has no field {name:?}, which is dropped");
    dropped.into_iter().take(WARNINGS_MAX).map(warning).collect()
}
