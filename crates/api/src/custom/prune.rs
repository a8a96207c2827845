//! Pruning and defaulting by a structural schema.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Schema;
use crate::{
    Kind,
    path::Path,
    value::{OBJECT_BYTES_MAX, json_bytes},
};

/// Receives the path and name of a pruned field, and the schema of the object that had it.
pub(crate) type Pruned<'a> = dyn FnMut(&Path<'_>, &str, Schema<'_>) + 'a;

/// Removes the fields that the schema does not know, and `null` where it means that a field is not set.
pub(crate) fn prune(value: &mut Value, schema: Schema<'_>, path: &Path<'_>, pruned: &mut Pruned<'_>) {
    prune_node(value, schema, false, path, pruned);
}

/// The items of a list inherit `preserve` from the list.
fn prune_node(
    value: &mut Value,
    schema: Schema<'_>,
    preserve: bool,
    path: &Path<'_>,
    pruned: &mut Pruned<'_>,
) {
    let preserve = preserve || schema.preserves_unknown_fields();
    match value {
        // A mapping in the place of another type is left for validation to report.
        Value::Object(fields) if schema.text("type") == "object" || preserve => {
            fields.retain(|name, field| match schema.field(name) {
                _ if name == "metadata" && schema.is_embedded_resource() => {
                    prune_metadata(field, &path.field(name), pruned);
                    true
                }
                _ if schema.is_implicit(name) => true,
                Some(inner) if field.is_null() => inner.flag("nullable") || inner.get("default").is_some(),
                Some(inner) => {
                    prune(field, inner, &path.field(name), pruned);
                    true
                }
                None => {
                    if !preserve && !field.is_null() {
                        pruned(&path.field(name), name, schema);
                    }
                    preserve
                }
            });
        }
        Value::Array(items) => {
            let Some(inner) = schema.child("items") else {
                return;
            };
            for (index, item) in items.iter_mut().enumerate() {
                prune_node(item, inner, preserve, &path.index(index), pruned);
            }
        }
        _ => {}
    }
}

/// Prunes only the metadata of the objects that are embedded in a custom object; returns the names of the removed fields.
pub fn prune_embedded_metadata(document: &mut Value, schema: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    prune_embedded(document, Schema::root(schema), &mut |_, name, _| {
        names.insert(name.to_owned());
    });
    names
}

fn prune_embedded(value: &mut Value, schema: Schema<'_>, pruned: &mut Pruned<'_>) {
    match (value, schema.child("items")) {
        (Value::Object(fields), _) => {
            for (name, field) in fields {
                if name == "metadata" && schema.is_embedded_resource() {
                    prune_metadata(field, &Path::ROOT, pruned);
                } else if let Some(inner) = schema.field(name) {
                    prune_embedded(field, inner, pruned);
                }
            }
        }
        (Value::Array(items), Some(inner)) => {
            for item in items {
                prune_embedded(item, inner, pruned);
            }
        }
        _ => {}
    }
}

/// The metadata of an embedded object has the fields of any object's, whatever the schema says.
fn prune_metadata(metadata: &mut Value, path: &Path<'_>, pruned: &mut Pruned<'_>) {
    let known = crate::schema::of(Kind::ConfigMap).fields["metadata"]
        .shape
        .inner_struct();
    let (Value::Object(fields), Some(known)) = (metadata, known) else {
        return;
    };
    fields.retain(|name, _| {
        let is_known = known.fields.contains_key(name) || name == "selfLink";
        if !is_known {
            pruned(&path.field(name), name, Schema::root(&Value::Null));
        }
        is_known
    });
}

/// Fills in defaults, also within defaults. Stops once they alone exceed the size of an object: the defaults of list items
/// multiply.
pub(crate) fn fill_defaults(value: &mut Value, schema: Schema<'_>) {
    fill_node(value, schema, &mut 0);
}

fn fill_node(value: &mut Value, schema: Schema<'_>, added_bytes: &mut usize) {
    if *added_bytes > OBJECT_BYTES_MAX {
        return;
    }
    if value.is_null()
        && !schema.flag("nullable")
        && let Some(default) = schema.get("default")
    {
        *added_bytes += json_bytes(default);
        value.clone_from(default);
    }
    match value {
        Value::Object(fields) => {
            for (name, inner) in schema.properties() {
                if let Some(default) = inner.get("default")
                    && !fields.contains_key(name)
                {
                    *added_bytes += name.len() + json_bytes(default);
                    fields.insert(name.to_owned(), default.clone());
                }
            }
            for (name, field) in fields {
                if let Some(inner) = schema.field(name) {
                    fill_node(field, inner, added_bytes);
                }
            }
        }
        Value::Array(items) => {
            let Some(inner) = schema.child("items") else {
                return;
            };
            for item in items {
                fill_node(item, inner, added_bytes);
            }
        }
        _ => {}
    }
}
