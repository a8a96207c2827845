//! Walks documents along their topology: compares, merges and prunes them.

use std::collections::BTreeMap;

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
    let mut children = Vec::new();
    let mut is_empty_mapping = new.is_object();
    for (name, field) in new.as_object().into_iter().flatten() {
        let below = at.field(name);
        if below.is_tracked(field) {
            is_empty_mapping = false;
            let old = old
                .and_then(|old| old.get(name))
                .filter(|old| below.is_tracked(old));
            let changes = changed_part(old, field, below, members, false);
            if !changes.is_empty() {
                children.push((field_step(name).into(), changes));
            }
        }
    }
    if new.is_array() {
        let before = old.map_or_default(|old| by_step(old, at));
        children.extend(by_step(new, at).into_iter().map(|(step, item)| {
            let changes = changed_part(before.get(&step).copied(), item, at.item(), members, true);
            (step.into(), changes)
        }));
    }
    let counts = members == Members::All || is_item || is_empty_mapping;
    FieldSet::new(old.is_none() && counts && at.can_be_owned(), children)
}

/// The items of a list; of two with one step, the last.
fn by_step<'a>(list: &'a Value, at: Topology<'_>) -> BTreeMap<String, &'a Value> {
    let items = list.as_array().into_iter().flatten();
    items.map(|item| (at.step(item), item)).collect()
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
        (live, _) if !at.is_granular(stated) => Ok(if live == *stated { live } else { stated.clone() }),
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
        if !below.is_stated(field) {
            continue;
        }
        let path = path.field(name);
        match live.get_mut(name) {
            Some(slot) => *slot = merged(slot.take(), field, below, &path)?,
            None => drop(live.insert(name.clone(), merged(Value::Null, field, below, &path)?)),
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
    let indices = unique_steps(stated, at, path)?;
    let mut positions = Vec::new();
    let mut counterparts = vec![None; stated.len()];
    for item in live {
        match indices.get(&at.step(&item)) {
            None => positions.push(Some(item)),
            Some(&index) => positions.extend(counterparts[index].replace(item).is_none().then_some(None)),
        }
    }
    let mut positions = positions.into_iter();
    let mut items = Vec::new();
    let mut pending = Vec::new();
    for (index, (item, before)) in stated.iter().zip(counterparts).enumerate() {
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

/// The index of the item at each step.
fn unique_steps(
    items: &[Value],
    at: Topology<'_>,
    path: &Path<'_>,
) -> Result<BTreeMap<String, usize>, FieldError> {
    let mut steps = BTreeMap::new();
    for (index, item) in items.iter().enumerate() {
        if steps.insert(at.step(item), index).is_some() {
            let step = at.step(item);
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
