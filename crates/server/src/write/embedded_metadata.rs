//! Unknown fields in the metadata of embedded objects. Earlier releases stored them, so even strict validation must not refuse
//! them when a manifest is applied again or a backup is restored.

use std::{collections::BTreeSet, sync::LazyLock};

use serde_json::Value;
use skep_api::{Kind, schema};

const WARNINGS_MAX: usize = 20;

static METADATA: LazyLock<Value> =
    LazyLock::new(|| schema::structural(Kind::ConfigMap)["properties"]["metadata"].take());

/// Removes them from a custom object, and returns warnings.
pub(super) fn drop_unknown(schema: &Value, document: &mut Value) -> Vec<String> {
    let mut dropped = BTreeSet::new();
    walk(schema, document, &mut dropped);
    let warning =
        |name| format!("the metadata of an embedded object has no field {name:?}, which is dropped");
    dropped.into_iter().take(WARNINGS_MAX).map(warning).collect()
}

fn walk(schema: &Value, value: &mut Value, dropped: &mut BTreeSet<String>) {
    if schema["x-kubernetes-embedded-resource"] == true
        && let Some(Value::Object(metadata)) = value.get_mut("metadata")
    {
        let is_known = |name: &str| name == "selfLink" || METADATA["properties"].get(name).is_some();
        dropped.extend(metadata.keys().filter(|name| !is_known(name)).cloned());
        metadata.retain(|name, _| is_known(name));
    }
    match value {
        Value::Object(fields) if schema.is_object() => {
            for (name, field) in fields {
                walk(
                    schema["properties"]
                        .get(name)
                        .unwrap_or(&schema["additionalProperties"]),
                    field,
                    dropped,
                );
            }
        }
        Value::Array(items) if schema.is_object() => {
            for item in items {
                walk(&schema["items"], item, dropped);
            }
        }
        _ => {}
    }
}
