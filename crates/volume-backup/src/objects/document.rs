//! Reads and removes the fields of a saved object, which may be of any kind.

use serde_json::Value;

/// The kind; empty for one of another program, which may have the same name as one of Kubernetes or skep.
pub fn own_kind(object: &Value) -> &str {
    let group = group(object);
    let is_own =
        !group.contains('.') || group.ends_with(".k8s.io") || ["skep.io", "k8s.cni.cncf.io"].contains(&group);
    if is_own { text(&object["kind"]) } else { "" }
}

pub(super) fn group(object: &Value) -> &str {
    text(&object["apiVersion"])
        .split_once('/')
        .map_or("", |(group, _)| group)
}

pub(super) fn owners(object: &Value) -> impl Iterator<Item = &Value> {
    object["metadata"]["ownerReferences"]
        .as_array()
        .into_iter()
        .flatten()
}

pub(super) fn key(object: &Value) -> (&str, &str) {
    (text(&object["metadata"]["namespace"]), name(object))
}

pub(super) fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Removes fields of the mapping at this JSON pointer.
pub fn remove(document: &mut Value, pointer: &str, names: &[&str]) {
    if let Some(fields) = document.pointer_mut(pointer).and_then(Value::as_object_mut) {
        fields.retain(|name, _| !names.contains(&name.as_str()));
    }
}

pub(super) fn is_deleting(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

pub(super) fn has_ended(pod: &Value) -> bool {
    ["Succeeded", "Failed"].contains(&text(&pod["status"]["phase"]))
}
