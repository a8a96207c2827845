//! The changed fields of an object, as a plan shows them.

use serde_json::{Map, Value};
use skep_api::{Object, merge::LAST_APPLIED};
use skep_proto::FieldChange;

use super::fingerprint::Fingerprints;

/// The most field changes shown for an object.
const CHANGES_MAX: usize = 200;

/// The differing fields, except for those that only the server sets.
pub(super) fn differences(
    before: Option<&Object>,
    after: &Object,
    secrets: Fingerprints,
) -> Vec<FieldChange> {
    let mut changes = Vec::new();
    if let Some(before) = before {
        compare(
            &plain(before, secrets),
            &plain(after, secrets),
            String::new(),
            &mut changes,
        );
    }
    changes
}

fn plain(object: &Object, secrets: Fingerprints) -> Value {
    let mut value = object.to_value();
    if let Some(fields) = value.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = value["metadata"].as_object_mut() {
        for name in [
            "resourceVersion",
            "generation",
            "uid",
            "creationTimestamp",
            "managedFields",
        ] {
            metadata.remove(name);
        }
        if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
            annotations.remove(LAST_APPLIED);
            annotations.remove(skep_api::Secret::CHANGED_AT);
        }
    }
    // Values of secrets are replaced by fingerprints.
    for name in ["data", "stringData"] {
        if let (Object::Secret(_), Some(data)) = (object, value[name].as_object_mut()) {
            for text in data.values_mut() {
                *text = secrets.hide(text.as_str().unwrap_or_default()).into();
            }
        }
    }
    value
}

fn compare(before: &Value, after: &Value, path: String, changes: &mut Vec<FieldChange>) {
    if before == after || changes.len() >= CHANGES_MAX {
        return;
    }
    let inner = |name: &str| match path.as_str() {
        "" => name.to_owned(),
        path => format!("{path}.{name}"),
    };
    match (before, after) {
        (Value::Object(old), Value::Object(new)) => {
            let added = new.keys().filter(|name| !old.contains_key(*name));
            for name in old.keys().chain(added) {
                let at = |fields: &Map<String, Value>| fields.get(name).cloned().unwrap_or_default();
                compare(&at(old), &at(new), inner(name), changes);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                compare(old, new, format!("{path}[{index}]"), changes);
            }
        }
        (old, new) => {
            let text = |value: &Value| {
                if value.is_null() {
                    String::new()
                } else {
                    value.to_string()
                }
            };
            changes.push(FieldChange {
                field: path,
                before: text(old),
                after: text(new),
            });
        }
    }
}
