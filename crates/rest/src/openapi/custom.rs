//! Reduces the schema of a custom resource to OpenAPI v2.
//!
//! Clients validate against it, and give up on the whole document if they cannot parse one schema. So anything that
//! version 2 cannot express becomes more permissive.

use serde_json::{Value, json};

use super::{items, members, text};

pub(super) fn to_v2(schema: &Value) -> Value {
    let kept = members(schema).filter(|(key, _)| {
        matches!(key.as_str(), "description" | "format") || key.starts_with("x-kubernetes-")
    });
    let mut reduced: Value = kept.map(|(key, value)| (key, value.clone())).collect();
    let is_open = schema["x-kubernetes-preserve-unknown-fields"] == true
        || schema["x-kubernetes-embedded-resource"] == true;
    match text(&schema["type"]) {
        _ if is_open || schema["nullable"] == true => return reduced,
        "array" if schema["items"].is_object() => reduced["items"] = to_v2(&schema["items"]),
        "object" => add_properties(schema, &mut reduced),
        "string" | "integer" | "number" | "boolean" => {}
        _ => return reduced,
    }
    reduced["type"] = schema["type"].clone();
    reduced
}

fn add_properties(schema: &Value, reduced: &mut Value) {
    let (properties, additional) = (&schema["properties"], &schema["additionalProperties"]);
    if additional.is_object() {
        reduced["additionalProperties"] = to_v2(additional);
    } else if properties.is_object() && additional != true {
        reduced["properties"] = members(properties)
            .map(|(name, property)| (name, to_v2(property)))
            .collect();
        let is_needed = |property: &Value| property["nullable"] != true && property["default"].is_null();
        let required: Vec<_> = items(&schema["required"])
            .filter(|name| is_needed(&properties[text(name)]))
            .collect();
        if !required.is_empty() {
            reduced["required"] = json!(required);
        }
    }
}
