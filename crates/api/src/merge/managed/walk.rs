//! Walks documents along their topology: compares, merges and prunes them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::{
    FieldSet,
    topology::{Topology, field_step},
};
use crate::{FieldError, Reason, path::Path};

/// Which new paths count as members.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Members {
    /// Atomic values, empty mappings and the items of lists: the fields that an applier states.
    Leaves,
    /// Also the mappings and lists around them.
    All,
}

/// The paths of `new` that `old` lacks, or at which it has another value.
pub(super) fn changed(old: Option<&Value>, new: &Value, at: Topology<'_>, members: Members) -> FieldSet {
    changed_part(old, new, at, members, false)
}

fn changed_part(
    old: Option<&Value>,
    new: &Value,
    at: Topology<'_>,
    members: Members,
    is_item: bool,
) -> FieldSet {
    if old == Some(new) {
        return FieldSet::default();
    }
    if !at.is_granular(new) {
        return FieldSet::new(true, []);
    }
    let old = old.filter(|old| at.is_granular(old));
    let before = old.map_or_default(|old| at.parts(old));
    let after = at.parts(new);
    let counts = members == Members::All || is_item || (after.is_empty() && new.is_object());
    let children = after.into_iter().map(|(step, (part, below))| {
        let old = before.get(&step).map(|(part, _)| *part);
        (
            step.into(),
            changed_part(old, part, below, members, new.is_array()),
        )
    });
    FieldSet::new(old.is_none() && counts && at.can_be_owned(), children)
}

/// Lays `stated` over `live`.
///
/// # Errors
/// If `stated` has two items with one key.
pub(super) fn merged(
    live: Value,
    stated: &Value,
    at: Topology<'_>,
    path: &Path<'_>,
) -> Result<Value, FieldError> {
    let switches = at.is_union() && !stated["type"].is_null() && stated["type"] != live["type"];
    match (live, stated) {
        _ if !at.is_granular(stated) => Ok(stated.clone()),
        (Value::Object(live), Value::Object(stated)) if !switches => merged_fields(live, stated, at, path),
        (_, Value::Object(stated)) => merged_fields(Map::new(), stated, at, path),
        (Value::Array(live), Value::Array(stated)) => merged_items(live, stated, at, path),
        (_, Value::Array(stated)) => merged_items(Vec::new(), stated, at, path),
        _ => Ok(stated.clone()),
    }
}

fn merged_fields(
    mut live: Map<String, Value>,
    stated: &Map<String, Value>,
    at: Topology<'_>,
    path: &Path<'_>,
) -> Result<Value, FieldError> {
    for (name, field) in stated {
        let below = at.field(name);
        if below.is_stated(field) {
            let slot = live.entry(name).or_insert(Value::Null);
            *slot = merged(slot.take(), field, below, &path.field(name))?;
        }
    }
    Ok(live.into())
}

/// Items that are not stated keep their places. The stated ones fill the other places in their own order, a new one just
/// before its successor or at the end.
fn merged_items(
    live: Vec<Value>,
    stated: &[Value],
    at: Topology<'_>,
    path: &Path<'_>,
) -> Result<Value, FieldError> {
    let steps = unique_steps(stated, at, path)?;
    let mut positions = Vec::new();
    let mut shared = BTreeMap::new();
    for item in live {
        let step = at.step(&item);
        if !steps.contains(&step) {
            positions.push(Some(item));
        } else if shared.insert(step, item).is_none() {
            positions.push(None);
        }
    }
    let mut positions = positions.into_iter();
    let mut items = Vec::new();
    let mut pending = Vec::new();
    for (index, item) in stated.iter().enumerate() {
        let before = shared.remove(&at.step(item));
        let has_position = before.is_some();
        pending.push(merged(
            before.unwrap_or_default(),
            item,
            at.item(),
            &path.index(index),
        )?);
        if has_position {
            items.extend(positions.by_ref().map_while(|position| position));
            items.append(&mut pending);
        }
    }
    items.extend(positions.flatten().chain(pending));
    Ok(items.into())
}

fn unique_steps(items: &[Value], at: Topology<'_>, path: &Path<'_>) -> Result<BTreeSet<String>, FieldError> {
    let mut steps = BTreeSet::new();
    for (index, item) in items.iter().enumerate() {
        if let Some(step) = steps.replace(at.step(item)) {
            let key = step.split_once(':').unwrap_or_default().1;
            let message = format!("repeats the key {key}; server-side apply needs each key once");
            return Err(FieldError::new(
                path.index(index).to_string(),
                Reason::Duplicate,
                message,
            ));
        }
    }
    Ok(steps)
}

/// Removes the parts of a granular value that are `released` and not `kept`.
pub(super) fn prune(value: &mut Value, released: &FieldSet, kept: &FieldSet, at: Topology<'_>) {
    if released.is_empty() || !at.is_granular(value) {
        return;
    }
    match value {
        Value::Object(fields) => fields.retain(|name, field| {
            let step = field_step(name);
            let below = at.field(name);
            let released = released.child(&step);
            let kept = kept.child(&step);
            prune(field, released, kept, below);
            let holds_others = below.is_shared() && below.is_granular(field) && !is_empty(field);
            released.is_empty() || !kept.is_empty() || holds_others
        }),
        Value::Array(items) => items.retain_mut(|item| {
            let step = at.step(item);
            let released = released.child(&step);
            let kept = kept.child(&step);
            prune(item, released, kept, at.item());
            !released.is_member() || kept.is_member()
        }),
        _ => {}
    }
}

fn is_empty(value: &Value) -> bool {
    value.as_object().is_some_and(Map::is_empty) || value.as_array().is_some_and(Vec::is_empty)
}
