//! The types of a built-in kind in the form of a definition's schema, for CEL's type checker.

use serde_json::{Map, Value, json};

use super::{Shape, Struct, of};
use crate::Kind;

/// The types of a kind's fields, without references, descriptions and constraints. A custom kind has only `metadata`.
pub fn structural(kind: Kind) -> Value {
    object(of(kind))
}

fn object(owner: &Struct) -> Value {
    let fields = owner.fields.iter();
    let properties: Map<_, _> = fields
        .map(|(name, field)| (name.clone(), node(&field.shape)))
        .collect();
    json!({ "type": "object", "properties": properties })
}

fn node(shape: &Shape) -> Value {
    match shape {
        Shape::Struct(fields) => object(fields),
        Shape::Map(entry) => json!({ "type": "object", "additionalProperties": node(entry) }),
        Shape::List(item) => json!({ "type": "array", "items": node(item) }),
        Shape::Text | Shape::Choice(_) => json!({ "type": "string" }),
        Shape::Integer(..) => json!({ "type": "integer" }),
        Shape::Number => json!({ "type": "number" }),
        Shape::Boolean => json!({ "type": "boolean" }),
        Shape::Time | Shape::Quantity | Shape::IntOrString | Shape::Any => json!({}),
    }
}
