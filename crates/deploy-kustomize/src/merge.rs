//! Strategic merge as kustomize does it. Unlike on a server, the items of a patch come first in a merged list, and
//! `$patch: delete` removes a mapping instead of emptying it.

use serde_json::{Map, Value};
use skep_api::{
    Kind,
    merge::{is_set, list_key},
};

use crate::{Step, fields::text};

const DIRECTIVE: &str = "$patch";

/// Ports with one number, and spread constraints with one topology, differ if both state one of these fields.
const SECOND_KEYS: [&str; 2] = ["protocol", "whenUnsatisfiable"];

/// Lists are merged by key in built-in kinds, and replaced in others.
pub(crate) fn merge(document: &mut Value, patch: &Value, kind: Option<Kind>) -> Step {
    *document = merged(document.take(), patch, kind, &[])?;
    Ok(())
}

pub(crate) fn deletes(patch: &Value) -> bool {
    patch.is_null() || patch[DIRECTIVE] == "delete"
}

fn merged(current: Value, patch: &Value, kind: Option<Kind>, path: &[&str]) -> Step<Value> {
    let changes = match patch {
        Value::Object(changes) => changes,
        Value::Array(changes) => return merged_list(current, changes, kind, path).map(Value::Array),
        scalar => return Ok(scalar.clone()),
    };
    let mut fields = match (text(&patch[DIRECTIVE]), current) {
        ("" | "merge", Value::Object(fields)) => fields,
        ("" | "merge" | "replace", _) => Map::new(),
        (other, _) => return Err(format!("`$patch: {other}` is not one of merge, replace, delete")),
    };
    for (name, change) in changes.iter().filter(|(name, _)| *name != DIRECTIVE) {
        let before = fields.remove(name).unwrap_or_default();
        if !deletes(change) && list_directive(change.as_array().map_or(&[], Vec::as_slice)) != "delete" {
            let path = [path, &[name.as_str()]].concat();
            fields.insert(name.clone(), merged(before, change, kind, &path)?);
        }
    }
    Ok(fields.into())
}

fn merged_list(current: Value, patch: &[Value], kind: Option<Kind>, path: &[&str]) -> Step<Vec<Value>> {
    let changes = patch.iter().filter(|item| !is_directive(item));
    let mut rest = match current {
        Value::Array(items) if list_directive(patch) != "replace" => items,
        _ => Vec::new(),
    };
    let Some(key) = kind.and_then(|kind| list_key(kind, path)) else {
        let is_united = kind.is_some_and(|kind| is_set(kind, path));
        rest.retain(|item| is_united && !patch.contains(item));
        return Ok(changes.cloned().chain(rest).collect());
    };
    let mut items = Vec::new();
    for change in changes {
        if change[key].is_null() {
            return Err(format!(
                "{}: an item has no `{key}`, by which this list is merged",
                path.join(".")
            ));
        }
        let position = rest.iter().position(|item| is_same(item, change, key));
        let before = position.map_or_default(|index| rest.remove(index));
        if deletes(change) {
            continue;
        }
        let item = merged(before, change, kind, path)?;
        // An item that a patch names by two keys keeps its place.
        match position.filter(|_| SECOND_KEYS.iter().any(|name| change.get(name).is_some())) {
            Some(index) => rest.insert(index, item),
            None => items.push(item),
        }
    }
    items.extend(rest);
    Ok(items)
}

fn is_same(item: &Value, change: &Value, key: &str) -> bool {
    let agree = |name| {
        item.get(name)
            .zip(change.get(name))
            .is_none_or(|(one, other)| one == other)
    };
    item[key] == change[key] && SECOND_KEYS.into_iter().all(agree)
}

/// An item that consists of a directive applies to its whole list.
fn is_directive(item: &Value) -> bool {
    item.as_object()
        .is_some_and(|fields| fields.len() == 1 && fields.contains_key(DIRECTIVE))
}

fn list_directive(items: &[Value]) -> &str {
    items
        .iter()
        .find(|item| is_directive(item))
        .map_or("", |item| text(&item[DIRECTIVE]))
}
