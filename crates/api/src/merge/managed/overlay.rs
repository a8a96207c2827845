//! Merges as server-side apply does, but without field managers: for mutating admission policies.

use serde_json::Value;

use super::{topology::Topology, walk};
use crate::{FieldError, Kind, Reason, path::Path};

/// Lays `stated` over the document `live`. `schema` is that of a custom kind.
///
/// # Errors
/// If a list in `stated` has a key twice, or if `stated` has an atomic list or mapping, which would replace the live one.
pub fn overlay(kind: Kind, schema: Option<&Value>, live: Value, stated: &Value) -> Result<Value, FieldError> {
    let root = Topology::of(kind, schema);
    check_granular(stated, root, &Path::ROOT)?;
    walk::merged(live, stated, root, &Path::ROOT)
}

fn check_granular(value: &Value, at: Topology<'_>, path: &Path<'_>) -> Result<(), FieldError> {
    match value {
        Value::Object(_) | Value::Array(_) if !at.is_granular(value) => Err(FieldError::new(
            path.to_string(),
            Reason::Forbidden,
            "may not mutate atomic arrays, maps or structs; check the field's name, or use a JSONPatch",
        )),
        Value::Object(fields) => fields
            .iter()
            .try_for_each(|(name, field)| check_granular(field, at.field(name), &path.field(name))),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .try_for_each(|(index, item)| check_granular(item, at.item(), &path.index(index))),
        _ => Ok(()),
    }
}
