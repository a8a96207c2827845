//! Merges `spec.source.kustomize` into a kustomization, as Flux and Argo CD edit the one of a path.

use serde_json::{Map, Value};

/// Texts replace, mappings and lists extend. An image or a count of replicas replaces the one of its name.
pub(crate) fn merge(kustomization: &mut Map<String, Value>, overlay: Option<&Value>) {
    for (field, new) in overlay.and_then(Value::as_object).into_iter().flatten() {
        match (kustomization.entry(field).or_insert(Value::Null), new) {
            (_, Value::Null) => {}
            (Value::Array(old), Value::Array(new)) => {
                if matches!(field.as_str(), "images" | "replicas") {
                    old.retain(|old| new.iter().all(|new| new["name"] != old["name"]));
                }
                old.extend(new.iter().cloned());
            }
            (Value::Object(old), Value::Object(new)) => old.extend(new.clone()),
            (old, new) => *old = new.clone(),
        }
    }
}
