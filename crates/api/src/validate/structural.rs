//! Checks that the schema of a CustomResourceDefinition is structural: every field has one type, so that pruning and
//! defaulting are unambiguous.

use serde_json::Value;

use crate::{
    Reason,
    custom::{self, Schema},
    errors::Errors,
    path::Path,
    suggest,
    value::type_of,
};

const TYPES: [&str; 6] = ["object", "array", "string", "integer", "number", "boolean"];

/// The keywords, by the type of their value as [`type_of`] names it; empty for several types.
const KEYWORDS: [(&str, &[&str]); 6] = [
    (
        "a string",
        &[
            "type",
            "description",
            "title",
            "format",
            "pattern",
            "$schema",
            "x-kubernetes-list-type",
            "x-kubernetes-map-type",
        ],
    ),
    (
        "a boolean",
        &[
            "nullable",
            "exclusiveMinimum",
            "exclusiveMaximum",
            "uniqueItems",
            "x-kubernetes-preserve-unknown-fields",
            "x-kubernetes-embedded-resource",
            "x-kubernetes-int-or-string",
        ],
    ),
    (
        "a number",
        &[
            "minimum",
            "maximum",
            "multipleOf",
            "minLength",
            "maxLength",
            "minItems",
            "maxItems",
            "minProperties",
            "maxProperties",
        ],
    ),
    (
        "a list",
        &[
            "required",
            "enum",
            "allOf",
            "anyOf",
            "oneOf",
            "x-kubernetes-list-map-keys",
            "x-kubernetes-validations",
        ],
    ),
    ("a mapping", &["properties", "items", "not", "externalDocs"]),
    ("", &["default", "example", "additionalProperties"]),
];

/// Keywords of JSON Schema that Kubernetes refuses.
const FORBIDDEN: [&str; 5] = [
    "$ref",
    "definitions",
    "dependencies",
    "patternProperties",
    "additionalItems",
];

/// Whether a node declares fields, or only constrains them from within `allOf`, `anyOf`, `oneOf` or `not`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Structure,
    Constraint,
}

pub(super) fn check(schema: Schema<'_>, path: &Path<'_>, errors: &mut Errors) {
    if schema.node().is_null() {
        return errors.required(
            path,
            "is missing; `{type: object, x-kubernetes-preserve-unknown-fields: true}` accepts any fields",
        );
    }
    if !matches!(schema.text("type"), "object" | "") {
        errors.invalid(&path.field("type"), "must be `object` at the root");
    }
    let mut metadata = schema.field("metadata").into_iter().flat_map(Schema::properties);
    if metadata.any(|(name, _)| !matches!(name, "name" | "generateName")) {
        errors.forbidden(
            &path.field("properties").key("metadata"),
            "may constrain only `name` and `generateName`",
        );
    }
    node(schema, Role::Structure, path, errors);
}

/// Removes the keywords that no schema has, and reports each with a hint.
pub(crate) fn prune_keywords(node: &mut Value, path: &Path<'_>, unknown: &mut dyn FnMut(&Path<'_>, &str)) {
    let Value::Object(keywords) = node else { return };
    let known = || KEYWORDS.iter().flat_map(|(_, words)| words.iter().copied());
    keywords.retain(|keyword, value| {
        let path = path.field(keyword);
        match (keyword.as_str(), value) {
            (_, Value::Null) => return false,
            ("properties", Value::Object(fields)) => {
                for (name, inner) in fields {
                    prune_keywords(inner, &path.key(name), unknown);
                }
            }
            ("allOf" | "anyOf" | "oneOf", Value::Array(parts)) => {
                for (index, inner) in parts.iter_mut().enumerate() {
                    prune_keywords(inner, &path.index(index), unknown);
                }
            }
            ("items" | "additionalProperties" | "not", inner) => prune_keywords(inner, &path, unknown),
            (word, _) if FORBIDDEN.contains(&word) || known().any(|known| known == word) => {}
            (word, _) => {
                unknown(
                    &path,
                    &suggest::closest(word, known())
                        .map_or_else(String::new, |near| format!("; did you mean `{near}`?")),
                );
                return false;
            }
        }
        true
    });
}

fn node(schema: Schema<'_>, role: Role, path: &Path<'_>, errors: &mut Errors) {
    let Value::Object(keywords) = schema.node() else {
        let message = format!(
            "is {}, should be a schema such as `{{type: string}}`",
            type_of(schema.node())
        );
        return errors.push(path, Reason::WrongType, message);
    };
    for (name, value) in keywords {
        keyword(name, value, role, &path.field(name), errors);
    }
    if role == Role::Structure {
        structure(schema, path, errors);
        list_type(schema, path, errors);
        default(schema, &path.field("default"), errors);
    }
    for (name, inner) in schema.properties() {
        node(inner, role, &path.field("properties").key(name), errors);
    }
    for (word, role) in [
        ("items", role),
        ("additionalProperties", role),
        ("not", Role::Constraint),
    ] {
        if let Some(inner) = schema.child(word) {
            node(inner, role, &path.field(word), errors);
        }
    }
    for word in ["allOf", "anyOf", "oneOf"] {
        for (index, inner) in schema.children(word).enumerate() {
            node(inner, Role::Constraint, &path.field(word).index(index), errors);
        }
    }
}

fn keyword(name: &str, value: &Value, role: Role, path: &Path<'_>, errors: &mut Errors) {
    let Some((expected, _)) = KEYWORDS.iter().find(|(_, words)| words.contains(&name)) else {
        return errors.forbidden(
            path,
            "is not allowed in a structural schema: write the fields out under `properties`",
        );
    };
    let found = type_of(value);
    if !expected.is_empty() && found != *expected {
        errors.push(
            path,
            Reason::WrongType,
            format!("is {found}, should be {expected}"),
        );
    } else if name == "uniqueItems" && value.as_bool() == Some(true) {
        errors.forbidden(path, "is not supported: write `x-kubernetes-list-type: set`");
    } else if name == "default" && role == Role::Constraint {
        errors.forbidden(path, "must stand outside `allOf`, `anyOf`, `oneOf` and `not`");
    }
}

fn structure(schema: Schema<'_>, path: &Path<'_>, errors: &mut Errors) {
    match schema.text("type") {
        "" if schema.is_int_or_string() || schema.preserves_unknown_fields() => {}
        "" => errors.required(
            &path.field("type"),
            format!("is missing; write one of {}", TYPES.join(", ")),
        ),
        "array" if schema.get("items").is_none() => errors.required(
            &path.field("items"),
            "is missing; a list needs the schema of its items",
        ),
        known if TYPES.contains(&known) => {}
        other => errors.push(
            &path.field("type"),
            Reason::NotSupported,
            format!("`{other}` is not supported: write one of {}", TYPES.join(", ")),
        ),
    }
    if schema.properties().next().is_some() && schema.child("additionalProperties").is_some() {
        errors.forbidden(
            &path.field("additionalProperties"),
            "may not be set together with `properties`",
        );
    }
}

fn list_type(schema: Schema<'_>, path: &Path<'_>, errors: &mut Errors) {
    const TYPE: &str = "x-kubernetes-list-type";
    const KEYS: &str = "x-kubernetes-list-map-keys";
    match schema.text(TYPE) {
        "map" if schema.list(KEYS).is_empty() => errors.required(
            &path.field(KEYS),
            "is missing; name the fields that identify an item",
        ),
        "" | "atomic" | "set" | "map" => {}
        other => errors.push(
            &path.field(TYPE),
            Reason::NotSupported,
            format!("`{other}` is not supported: write one of atomic, set, map"),
        ),
    }
    for key in schema.words(KEYS) {
        if schema.child("items").and_then(|items| items.field(key)).is_none() {
            errors.invalid(&path.field(KEYS), format!("`{key}` is not a field of the items"));
        }
    }
}

fn default(schema: Schema<'_>, path: &Path<'_>, errors: &mut Errors) {
    let Some(mut value) = schema.get("default").cloned() else {
        return;
    };
    custom::prune(&mut value, schema, path, &mut |path, _, _| {
        errors.invalid(path, "is not a field of the schema");
    });
    custom::fill_defaults(&mut value, schema);
    custom::check(&value, None, schema, path, errors);
}
