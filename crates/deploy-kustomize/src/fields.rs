//! Visits the fields of a document by dotted paths. A path passes through lists to each of their items.

use serde_json::{Map, Value};
use skep_api::{Kind, merge::is_boolean};

use crate::kustomization::Pairs;

/// Empty if the value is not a string.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Visits the values at a path that exist.
pub(crate) fn visit(value: &mut Value, path: &str, visitor: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Null => {}
        Value::Array(items) => items.iter_mut().for_each(|item| visit(item, path, visitor)),
        _ if path.is_empty() => visitor(value),
        _ => {
            let (name, rest) = path.split_once('.').unwrap_or((path, ""));
            if let Some(field) = value.get_mut(name) {
                visit(field, rest, visitor);
            }
        }
    }
}

/// The mapping at a path without lists, created if it is missing. `None` if another type is in the way, which the server
/// reports.
pub(crate) fn mapping<'a>(value: &'a mut Value, path: &str) -> Option<&'a mut Map<String, Value>> {
    if value.is_null() {
        *value = Map::new().into();
    }
    let fields = value.as_object_mut()?;
    if path.is_empty() {
        return Some(fields);
    }
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    mapping(fields.entry(name).or_insert(Value::Null), rest)
}

/// Adds entries to the [`mapping`] at a path.
pub(crate) fn extend(value: &mut Value, path: &str, pairs: &Pairs) {
    if !pairs.is_empty()
        && let Some(entries) = mapping(value, path)
    {
        entries.extend(
            pairs
                .iter()
                .map(|(key, text)| (key.clone(), text.as_str().into())),
        );
    }
}

/// Makes booleans of `yes`, `no` and the like in fields that take nothing else. kustomize leaves them as text, which servers refuse.
pub(crate) fn restore_booleans(value: &mut Value, kind: Kind, path: &[&str]) {
    match value {
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| restore_booleans(item, kind, path)),
        Value::Object(fields) => {
            for (name, field) in fields {
                restore_booleans(field, kind, &[path, &[name.as_str()]].concat());
            }
        }
        Value::String(word) => {
            let is_any = |words: [&str; 3]| words.iter().any(|one| word.eq_ignore_ascii_case(one));
            let is_true = is_any(["y", "yes", "on"]);
            if (is_true || is_any(["n", "no", "off"])) && is_boolean(kind, path) {
                *value = is_true.into();
            }
        }
        _ => {}
    }
}

/// The paths of a kind's templates; the last one is that of its pods.
pub(crate) fn templates(kind: Option<Kind>) -> &'static [&'static str] {
    match kind {
        Some(
            Kind::Deployment
            | Kind::ReplicaSet
            | Kind::ReplicationController
            | Kind::StatefulSet
            | Kind::DaemonSet
            | Kind::Job,
        ) => &["spec.template"],
        Some(Kind::CronJob) => &["spec.jobTemplate", "spec.jobTemplate.spec.template"],
        _ => &[],
    }
}
