//! Strategic merge as kustomize does it. Unlike on a server, the items of a patch come first in a merged list, and
//! `$patch: delete` removes a mapping instead of emptying it.

use serde_json::{Map, Value};
use skep_api::{Kind, merge::list_key};

use crate::{Step, fields::text};

const DIRECTIVE: &str = "$patch";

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
    let Some(key) = kind.and_then(|kind| list_key(kind, path)) else {
        return Ok(changes.cloned().collect());
    };
    let mut rest = match current {
        Value::Array(items) if list_directive(patch) != "replace" => items,
        _ => Vec::new(),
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
        let before = position.map(|index| rest.remove(index)).unwrap_or_default();
        if !deletes(change) {
            items.push(merged(before, change, kind, path)?);
        }
    }
    items.extend(rest);
    Ok(items)
}

/// Ports with one number differ if both state their protocols.
fn is_same(item: &Value, change: &Value, key: &str) -> bool {
    let protocols = item.get("protocol").zip(change.get("protocol"));
    item[key] == change[key] && protocols.is_none_or(|(one, other)| one == other)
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
