//! The JSON patch (RFC 6902) that makes a pod or a template pass.

use serde_json::{Value, json};
use skep_api::{APPARMOR_ANNOTATION, ObjectMeta, PodSpec};

use super::Level;

/// `pointer` leads to the parent of `metadata` and `spec`.
pub(super) fn fixing(level: Level, meta: &ObjectMeta, spec: &PodSpec, pointer: &str) -> Vec<Value> {
    // No manifest has ephemeral containers.
    let spec = PodSpec {
        ephemeral_containers: Vec::new(),
        ..spec.clone()
    };
    let mut annotations = meta.annotations.clone();
    let mut fixed = spec.clone();
    annotations.retain(|name, value| !(name.starts_with(APPARMOR_ANNOTATION) && value == "unconfined"));
    level.fix(&mut fixed);
    let document = |annotations, spec| json!({ "metadata": { "annotations": annotations }, "spec": spec });
    let mut operations = Vec::new();
    diff(
        &document(&meta.annotations, &spec),
        &document(&annotations, &fixed),
        pointer,
        &mut operations,
    );
    operations
}

fn diff(old: &Value, new: &Value, pointer: &str, operations: &mut Vec<Value>) {
    let below = |name: &str| format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"));
    match (old, new) {
        _ if old == new => {}
        (Value::Object(before), Value::Object(after)) => {
            let removed = before.keys().filter(|name| !after.contains_key(*name));
            operations.extend(removed.map(|name| json!({ "op": "remove", "path": below(name) })));
            for (name, value) in after {
                diff(&old[name], value, &below(name), operations);
            }
        }
        (Value::Array(before), Value::Array(after)) if before.len() == after.len() => {
            for (index, (old, new)) in before.iter().zip(after).enumerate() {
                diff(old, new, &format!("{pointer}/{index}"), operations);
            }
        }
        (Value::Null, _) => operations.push(json!({ "op": "add", "path": pointer, "value": new })),
        _ => operations.push(json!({ "op": "replace", "path": pointer, "value": new })),
    }
}
