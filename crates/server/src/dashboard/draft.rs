//! The texts of the YAML editor, as pure functions. An answer is at most a few times as long as its input.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use skep_api::yaml;
use skep_server_rest::{ApiError, shape};

/// The editor leaves these out, and the status.
const HIDDEN_METADATA: [&str; 5] = [
    "creationTimestamp",
    "generation",
    "managedFields",
    "resourceVersion",
    "uid",
];

/// Further conflicts are only counted.
const CONFLICTS_MAX: usize = 50;

/// The path and the value of a conflict are cut here.
const SHOWN_CHARS_MAX: usize = 2000;

/// A three-way merge, in which a list is one value. The edit wins a conflict.
#[derive(Default)]
struct Merge<'a> {
    path: Vec<&'a str>,
    conflicts: Vec<Value>,
    unlisted: usize,
}

/// The YAML to edit, for an object in JSON.
pub(super) fn begin(live: &str) -> Result<Value, ApiError> {
    let mut object = parse_live(live)?;
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|name, _| name != "status");
    }
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.retain(|name, _| !HIDDEN_METADATA.contains(&name.as_str()));
    }
    if let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
        annotations.retain(|name, _| name != "kubectl.kubernetes.io/last-applied-configuration");
    }
    Ok(json!({ "text": shape::to_yaml(&object) }))
}

/// The live object with the user's changes from `base` to `edited`, and the fields that others have changed too.
pub(super) fn finish(live: &str, base: &str, edited: &str) -> Result<Value, ApiError> {
    let versions = [parse_draft(base)?, parse_draft(edited)?, parse_live(live)?];
    let mut merge = Merge::default();
    let merged = merge.field(versions.each_ref().map(Some));
    if merge.unlisted > 0 {
        let field = format!("{} more fields", merge.unlisted);
        merge.conflicts.push(json!({ "field": field, "live": "…" }));
    }
    Ok(json!({ "text": merged.unwrap_or_default().to_string(), "conflicts": merge.conflicts }))
}

fn parse_live(text: &str) -> Result<Value, ApiError> {
    shape::check_json(text.as_bytes())?;
    let document =
        serde_json::from_str(text).map_err(|error| ApiError::bad_request(format!("live: {error}")))?;
    shape::check_keys(&document)?;
    Ok(document)
}

fn parse_draft(text: &str) -> Result<Value, ApiError> {
    shape::check_yaml(text)?;
    let documents = yaml::documents(text).map_err(|error| ApiError::bad_request(error.to_string()))?;
    match <[Value; 1]>::try_from(documents) {
        Ok([document]) if document["metadata"].is_object() => {
            shape::check_decoded(&document, text.len())?;
            Ok(document)
        }
        _ => Err(ApiError::bad_request(
            "the text must be exactly one object, with apiVersion, kind and metadata",
        )),
    }
}

impl<'a> Merge<'a> {
    fn field(&mut self, versions: [Option<&'a Value>; 3]) -> Option<Value> {
        let [base, edited, live] = versions;
        if edited == base {
            return live.cloned();
        }
        // Removing all annotations spares the hidden one.
        let is_mapping = edited.map_or(self.path == ["metadata", "annotations"], Value::is_object);
        if is_mapping && live.is_some_and(Value::is_object) {
            let mappings = [edited, live]
                .into_iter()
                .filter_map(|version| version?.as_object());
            let names = BTreeSet::from_iter(mappings.flat_map(serde_json::Map::keys));
            let fields = names.into_iter().filter_map(|name| {
                self.path.push(name);
                let field = self.field(versions.map(|version| version?.get(name)));
                self.path.pop();
                Some((name.clone(), field?))
            });
            return Some(Value::Object(fields.collect()));
        }
        if live != base && live != edited {
            self.add_conflict(live);
        }
        edited.cloned()
    }

    fn add_conflict(&mut self, live: Option<&Value>) {
        if self.conflicts.len() == CONFLICTS_MAX {
            self.unlisted += 1;
            return;
        }
        let field = shortened(self.path.join("."));
        let live = live.map(shape::to_yaml).map(shortened);
        self.conflicts.push(json!({ "field": field, "live": live }));
    }
}

fn shortened(text: String) -> String {
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The merged `spec` and the fields in conflict.
    fn merged(specs: [Value; 3]) -> (Value, Vec<String>) {
        let [base, edited, live] = specs.map(|spec| json!({ "metadata": {}, "spec": spec }).to_string());
        let answer = finish(&live, &base, &edited).unwrap();
        let mut document: Value = serde_json::from_str(answer["text"].as_str().unwrap()).unwrap();
        let conflicts = answer["conflicts"].as_array().unwrap().iter();
        let fields = conflicts.map(|conflict| conflict["field"].as_str().unwrap().to_owned());
        (document["spec"].take(), fields.collect())
    }

    #[test]
    fn only_a_field_that_both_have_changed_is_a_conflict() {
        let (spec, conflicts) = merged([
            json!({ "mine": 1, "theirs": 1, "both": 1, "same": 1, "removed": 1 }),
            json!({ "mine": 2, "theirs": 1, "both": 2, "same": 2 }),
            json!({ "mine": 1, "both": 3, "same": 2, "removed": 1, "added": i64::MAX }),
        ]);
        assert_eq!(
            spec,
            json!({ "mine": 2, "both": 2, "same": 2, "added": i64::MAX })
        );
        assert_eq!(conflicts, ["spec.both"]);
    }

    #[test]
    fn many_conflicts_below_a_long_key_are_counted_and_all_merged() {
        let version = |value: u8| {
            let fields = Value::from_iter((0..1000).map(|number| (format!("f{number}"), value)));
            json!({ "k".repeat(8000): fields })
        };
        let (spec, conflicts) = merged([1, 2, 3].map(version));
        assert_eq!(spec, version(2));
        assert_eq!(conflicts[0].chars().count(), SHOWN_CHARS_MAX + 1);
        assert_eq!(conflicts[CONFLICTS_MAX..], ["950 more fields"]);
    }
}
