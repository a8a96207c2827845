//! Field-by-field differences between two versions of an object, for the history and for plans.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_api::{Secret, merge::LAST_APPLIED};
use skep_proto::FieldChange;

/// The history cuts longer values.
const VALUE_CHARS_MAX: usize = 200;

/// A longer path is cut: each field below a key repeats that key.
const PATH_BYTES_MAX: usize = 512;

/// The most field changes that a plan shows for an object.
const PLAN_CHANGES_MAX: usize = 200;

/// How a diff presents changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiffStyle {
    /// For plans: list items by index, and added keys last. A list of another length, or an added or removed mapping, is one
    /// change. The number of changes is limited.
    Plan,
    /// For the history: list items by name, and each field of an added or removed mapping. Long values are cut.
    History,
}

/// A comparison in progress.
struct Diff {
    style: DiffStyle,
    changes: Vec<FieldChange>,
}

/// The fields in which two versions of an object differ, without the status and the server's bookkeeping.
pub fn diff_fields(before: Value, after: Value, style: DiffStyle) -> Vec<FieldChange> {
    let mut diff = Diff {
        style,
        changes: Vec::new(),
    };
    diff.compare(&desired(before, style), &desired(after, style), "");
    diff.changes
}

/// As [`diff_fields`], for two JSON documents of the journal.
pub(crate) fn differences(before: &str, after: &str) -> Vec<FieldChange> {
    let parse = |document: &str| serde_json::from_str::<Value>(document).unwrap_or_default();
    diff_fields(parse(before), parse(after), DiffStyle::History)
}

fn desired(mut value: Value, style: DiffStyle) -> Value {
    let ignored = [
        ("", "status"),
        ("/metadata", "resourceVersion"),
        ("/metadata", "generation"),
        ("/metadata", "managedFields"),
        ("/metadata/annotations", LAST_APPLIED),
        ("/metadata/annotations", Secret::CHANGED_AT),
    ];
    let identity: &[(&str, &str)] = match style {
        DiffStyle::Plan => &[("/metadata", "uid"), ("/metadata", "creationTimestamp")],
        DiffStyle::History => &[],
    };
    for &(parent, name) in ignored.iter().chain(identity) {
        if let Some(Value::Object(fields)) = value.pointer_mut(parent) {
            fields.remove(name);
        }
    }
    value
}

impl Diff {
    fn compare(&mut self, before: &Value, after: &Value, path: &str) {
        let is_plan = self.style == DiffStyle::Plan;
        if before == after || (is_plan && self.changes.len() >= PLAN_CHANGES_MAX) {
            return;
        }
        match (before, after) {
            (Value::Object(_), Value::Object(_)) => self.compare_mappings(before, after, path),
            (Value::Object(_), Value::Null) | (Value::Null, Value::Object(_))
                if !is_plan && !is_empty_marker(before, after, path) =>
            {
                self.compare_mappings(before, after, path);
            }
            (Value::Array(old), Value::Array(new)) if !is_plan || old.len() == new.len() => {
                self.compare_lists(old, new, path);
            }
            _ => self.changes.push(FieldChange {
                field: path.to_owned(),
                before: shown(before, self.style),
                after: shown(after, self.style),
            }),
        }
    }

    fn compare_mappings(&mut self, before: &Value, after: &Value, path: &str) {
        let added = keys(after).filter(|name| before.get(*name).is_none());
        let mut names: Vec<&String> = keys(before).chain(added).collect();
        if self.style == DiffStyle::History {
            names.sort();
        }
        let dot = if path.is_empty() { "" } else { "." };
        for name in names {
            self.compare(
                &before[name],
                &after[name],
                &extended(path, &format!("{dot}{name}")),
            );
        }
    }

    fn compare_lists(&mut self, old: &[Value], new: &[Value], path: &str) {
        let found = self.changes.len();
        if self.style == DiffStyle::History {
            self.compare_by_name(old, new, path);
        }
        // The history falls back to indexes if the items have no names, or only their order differs.
        if self.changes.len() == found {
            for index in 0..old.len().max(new.len()) {
                let before = old.get(index).unwrap_or(&Value::Null);
                let after = new.get(index).unwrap_or(&Value::Null);
                self.compare(before, after, &extended(path, &format!("[{index}]")));
            }
        }
    }

    fn compare_by_name(&mut self, old: &[Value], new: &[Value], path: &str) {
        let (Some(old), Some(new)) = (by_name(old), by_name(new)) else {
            return;
        };
        for name in old.keys().chain(new.keys()).collect::<BTreeSet<_>>() {
            let before = old.get(name).copied().unwrap_or(&Value::Null);
            let after = new.get(name).copied().unwrap_or(&Value::Null);
            self.compare(before, after, &extended(path, &format!("[{name}]")));
        }
    }
}

fn extended(path: &str, step: &str) -> String {
    if path.len() > PATH_BYTES_MAX {
        return path.to_owned();
    }
    let mut path = format!("{path}{step}");
    if path.len() > PATH_BYTES_MAX {
        path = format!("{}…", &path[..path.floor_char_boundary(PATH_BYTES_MAX)]);
    }
    path
}

fn keys(value: &Value) -> impl Iterator<Item = &String> {
    value.as_object().into_iter().flat_map(serde_json::Map::keys)
}

fn shown(value: &Value, style: DiffStyle) -> String {
    match style {
        _ if value.is_null() => String::new(),
        DiffStyle::Plan => value.to_string(),
        DiffStyle::History => shortened(value.to_string()),
    }
}

/// True if an empty mapping that has a meaning, such as `emptyDir: {}`, was added or removed.
fn is_empty_marker(before: &Value, after: &Value, path: &str) -> bool {
    let is_empty = |value: &Value| value.as_object().is_none_or(serde_json::Map::is_empty);
    is_empty(before) && is_empty(after) && path != "metadata.annotations"
}

/// `None` unless every item has a unique name.
fn by_name(items: &[Value]) -> Option<BTreeMap<&str, &Value>> {
    let named: BTreeMap<_, _> = items
        .iter()
        .filter_map(|item| Some((item["name"].as_str()?, item)))
        .collect();
    (named.len() == items.len()).then_some(named)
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
    fn a_plan_names_items_by_index_and_added_keys_last() {
        let before = json!({"env": [{"name": "A", "value": 1}], "ports": [1]});
        let after = json!({"added": {"a": 1}, "env": [{"name": "A", "value": 2}], "ports": [1, 2]});
        let changes = diff_fields(before, after, DiffStyle::Plan);
        let fields: Vec<&str> = changes.iter().map(|change| change.field.as_str()).collect();
        assert_eq!(fields, ["env[0].value", "ports", "added"]);
    }

    #[test]
    fn a_long_key_is_not_repeated_for_each_field_below_it() {
        let version = |value| json!({ "ä".repeat(100_000): { "a": value, "b": [value] } });
        for style in [DiffStyle::Plan, DiffStyle::History] {
            let changes = diff_fields(version(1), version(2), style);
            let fields = Vec::from_iter(changes.into_iter().map(|change| change.field));
            assert_eq!(fields, vec![format!("{}…", "ä".repeat(PATH_BYTES_MAX / 2)); 2]);
        }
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
