//! Publishes the schema of a custom resource.
//!
//! Clients validate against version 2, and give up on the whole document if they cannot parse one schema. So anything that
//! it cannot express becomes more permissive.

use serde_json::{Map, Value, json};

use super::{Version, items, members, text};

const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";
const EMBEDDED: &str = "x-kubernetes-embedded-resource";

/// The keywords that version 2 lacks, or that depend on the type.
const NOT_COPIED: [&str; 11] = [
    "additionalProperties",
    "allOf",
    "anyOf",
    "default",
    "items",
    "not",
    "nullable",
    "oneOf",
    "properties",
    "required",
    "type",
];

/// The schema of a kind; it has `properties` wherever the fields of every kind may be added to them.
pub(super) fn publish(schema: &Value, version: Version, metadata: &Value) -> Value {
    let mut published = match version {
        Version::V2 if schema[PRESERVE] == true => return json!({ "type": "object" }),
        Version::V2 => to_v2(schema),
        Version::V3 => schema.clone(),
    };
    complete(&mut published, metadata);
    if published["properties"].is_null() {
        published["properties"] = Map::new().into();
    }
    published
}

fn to_v2(schema: &Value) -> Value {
    let kept = members(schema).filter(|(key, _)| !NOT_COPIED.contains(&key.as_str()));
    let mut reduced: Value = kept.map(|(key, value)| (key, value.clone())).collect();
    match text(&schema["type"]) {
        _ if schema["nullable"] == true => return reduced,
        "array" | "object" if schema[PRESERVE] == true => return reduced,
        "array" if schema["items"].is_object() => reduced["items"] = to_v2(&schema["items"]),
        "object" => add_properties(schema, &mut reduced),
        "string" | "integer" | "number" | "boolean" => {}
        _ => return reduced,
    }
    reduced["type"] = schema["type"].clone();
    reduced
}

fn add_properties(schema: &Value, reduced: &mut Value) {
    let properties = &schema["properties"];
    let additional = &schema["additionalProperties"];
    if additional.is_object() {
        reduced["additionalProperties"] = to_v2(additional);
    } else if properties.is_object() && additional != true {
        reduced["properties"] = members(properties)
            .map(|(name, property)| (name, to_v2(property)))
            .collect();
        let required: Vec<_> = items(&schema["required"])
            .filter(|name| properties[text(name)]["nullable"] != true)
            .collect();
        if !required.is_empty() {
            reduced["required"] = json!(required);
        }
    }
}

/// Adds the fields that embedded objects have without declaring them.
fn complete(schema: &mut Value, metadata: &Value) {
    for (keyword, inner) in schema.as_object_mut().into_iter().flatten() {
        match (keyword.as_str(), inner) {
            ("properties", Value::Object(all)) => all.values_mut().for_each(|one| complete(one, metadata)),
            ("items" | "additionalProperties", inner) => complete(inner, metadata),
            _ => {}
        }
    }
    if schema[EMBEDDED] == true && schema["properties"].is_object() {
        let properties = &mut schema["properties"];
        properties["apiVersion"] = json!({ "type": "string" });
        properties["kind"] = json!({ "type": "string" });
        properties["metadata"] = metadata.clone();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_2_keeps_the_constraints_that_it_can_express() {
        let colour = json!({ "type": "string", "enum": ["red"], "pattern": "^r", "maxLength": 3 });
        let mut stated = colour.clone();
        (stated["default"], stated["not"]) = ("red".into(), json!({ "enum": ["blue"] }));
        let schema =
            |colour| json!({ "type": "object", "required": ["colour"], "properties": { "colour": colour } });
        assert_eq!(
            publish(&schema(stated), Version::V2, &Value::Null),
            schema(colour)
        );
    }

    #[test]
    fn an_open_root_has_properties_in_version_3_only() {
        let schema = json!({ "type": "object", PRESERVE: true });
        assert_eq!(
            publish(&schema, Version::V2, &Value::Null),
            json!({ "type": "object" })
        );
        assert!(publish(&schema, Version::V3, &Value::Null)["properties"].is_object());
    }
}
