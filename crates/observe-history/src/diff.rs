//! Field-by-field differences between two versions of an object.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_api::{Secret, merge::LAST_APPLIED};
use skep_proto::FieldChange;

/// Longer values are cut.
const VALUE_CHARS_MAX: usize = 200;

/// The differences of two JSON documents, without the status and the server's bookkeeping.
pub(crate) fn differences(before: &str, after: &str) -> Vec<FieldChange> {
    let mut changes = Vec::new();
    compare(&desired(before), &desired(after), "", &mut changes);
    changes
}

fn desired(document: &str) -> Value {
    let mut value: Value = serde_json::from_str(document).unwrap_or_default();
    let ignored = [
        ("", "status"),
        ("/metadata", "resourceVersion"),
        ("/metadata", "generation"),
        ("/metadata", "managedFields"),
        ("/metadata/annotations", LAST_APPLIED),
        ("/metadata/annotations", Secret::CHANGED_AT),
    ];
    for (parent, name) in ignored {
        if let Some(Value::Object(fields)) = value.pointer_mut(parent) {
            fields.remove(name);
        }
    }
    value
}

fn compare(before: &Value, after: &Value, path: &str, changes: &mut Vec<FieldChange>) {
    match (before, after) {
        _ if before == after => {}
        (Value::Object(_) | Value::Null, Value::Object(_) | Value::Null)
            if !is_empty_marker(before, after, path) =>
        {
            let maps = [before, after].into_iter().filter_map(Value::as_object);
            for name in maps.flat_map(serde_json::Map::keys).collect::<BTreeSet<_>>() {
                let dot = if path.is_empty() { "" } else { "." };
                compare(
                    &before[name],
                    &after[name],
                    &format!("{path}{dot}{name}"),
                    changes,
                );
            }
        }
        (Value::Array(old), Value::Array(new)) => {
            let found = changes.len();
            compare_by_name(old, new, path, changes);
            // The items have no names, or only their order differs.
            if changes.len() == found {
                for index in 0..old.len().max(new.len()) {
                    compare(
                        &before[index],
                        &after[index],
                        &format!("{path}[{index}]"),
                        changes,
                    );
                }
            }
        }
        _ => changes.push(FieldChange {
            field: path.to_owned(),
            before: shown(before),
            after: shown(after),
        }),
    }
}

/// True if an empty mapping that has a meaning, such as `emptyDir: {}`, was added or removed.
fn is_empty_marker(before: &Value, after: &Value, path: &str) -> bool {
    let is_empty = |value: &Value| value.as_object().is_none_or(serde_json::Map::is_empty);
    is_empty(before) && is_empty(after) && path != "metadata.annotations"
}

fn compare_by_name(old: &[Value], new: &[Value], path: &str, changes: &mut Vec<FieldChange>) {
    let (Some(old), Some(new)) = (by_name(old), by_name(new)) else {
        return;
    };
    for name in old.keys().chain(new.keys()).collect::<BTreeSet<_>>() {
        let [before, after] = [&old, &new].map(|items| items.get(name).copied().unwrap_or(&Value::Null));
        compare(before, after, &format!("{path}[{name}]"), changes);
    }
}

/// `None` unless every item has a unique name.
fn by_name(items: &[Value]) -> Option<BTreeMap<&str, &Value>> {
    let named: BTreeMap<_, _> = items
        .iter()
        .filter_map(|item| Some((item["name"].as_str()?, item)))
        .collect();
    (named.len() == items.len()).then_some(named)
}

fn shown(value: &Value) -> String {
    if value.is_null() {
        String::new()
    } else {
        shortened(value.to_string())
    }
}

pub(crate) fn shortened(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(VALUE_CHARS_MAX) {
        text = format!("{}…", &text[..end]);
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lines(before: &Value, after: &Value) -> Vec<String> {
        let changes = differences(&before.to_string(), &after.to_string());
        changes
            .iter()
            .map(|change| format!("{}: {} > {}", change.field, change.before, change.after))
            .collect()
    }

    #[test]
    fn named_items_are_matched_by_name() {
        let before = json!({"env": [{"name": "B", "value": 1}]});
        let after = json!({"env": [{"name": "A"}, {"name": "B", "value": 2}]});
        assert_eq!(
            lines(&before, &after),
            [r#"env[A].name:  > "A""#, "env[B].value: 1 > 2"]
        );
    }

    #[test]
    fn a_new_order_and_an_empty_mapping_are_changes() {
        let before = json!({"init": [{"name": "a"}, {"name": "b"}]});
        let after = json!({"init": [{"name": "b"}, {"name": "a"}], "emptyDir": {}});
        let expected = [
            "emptyDir:  > {}",
            r#"init[0].name: "a" > "b""#,
            r#"init[1].name: "b" > "a""#,
        ];
        assert_eq!(lines(&before, &after), expected);
    }

    #[test]
    fn bookkeeping_is_no_change() {
        let after = json!({"status": 1, "metadata": {"generation": 2, "annotations": {LAST_APPLIED: "{}"}}});
        assert!(lines(&json!({"metadata": {}}), &after).is_empty());
    }

    #[test]
    fn long_values_are_cut_between_characters() {
        assert_eq!(
            shortened("ä".repeat(500)),
            format!("{}…", "ä".repeat(VALUE_CHARS_MAX))
        );
    }
}
