//! Random documents that fit the schema of a kind.

use proptest::{prelude::*, sample::select, strategy::Union};
use serde_json::{Value, json};
use skep_api::{Kind, Object, schema::json_schema};

/// Objects with all fields set, or with about half of them.
pub(crate) fn objects(kind: Kind, is_full: bool) -> impl Strategy<Value = Object> {
    let root = json_schema(kind);
    let generator = Generator { root: &root, is_full };
    generator.values(&root).prop_map(move |mut document| {
        (document["apiVersion"], document["kind"]) = (kind.api_version().into(), kind.as_str().into());
        Object::from_value(document).unwrap_or_else(|error| panic!("{kind}: {error:?}"))
    })
}

struct Generator<'a> {
    root: &'a Value,
    is_full: bool,
}

impl Generator<'_> {
    fn values(&self, schema: &Value) -> BoxedStrategy<Value> {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.values(self.root.pointer(&reference[1..]).unwrap());
        }
        if let Some(options) = schema["anyOf"].as_array().or(schema["oneOf"].as_array()) {
            let options = options.iter().filter(|option| option["type"] != "null");
            return Union::new(options.map(|option| self.values(option))).boxed();
        }
        let inner = &schema["additionalProperties"];
        match schema["type"].get(0).unwrap_or(&schema["type"]).as_str() {
            Some("array") => prop::collection::vec(self.values(&schema["items"]), 1..3)
                .prop_map(Value::from)
                .boxed(),
            Some("object") if inner.is_object() => {
                prop::collection::vec(("[a-zé/.]{1,9}", self.values(inner)), 1..3)
                    .prop_map(Value::from_iter)
                    .boxed()
            }
            Some("object") => self.fields(schema),
            name => select(self.samples(name, schema).as_array().unwrap().clone()).boxed(),
        }
    }

    fn fields(&self, schema: &Value) -> BoxedStrategy<Value> {
        let fields = schema["properties"]
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, property)| {
                let is_required = schema["required"]
                    .as_array()
                    .is_some_and(|names| names.contains(&json!(name)));
                let field = (
                    Just(name.clone()),
                    untyped(name).map_or_else(|| self.values(property), |value| Just(value).boxed()),
                );
                if self.is_full || is_required {
                    field.prop_map(Some).boxed()
                } else {
                    prop::option::of(field).boxed()
                }
            });
        fields
            .collect::<Vec<_>>()
            .prop_map(|fields| fields.into_iter().flatten().collect())
            .boxed()
    }

    fn samples(&self, r#type: Option<&str>, schema: &Value) -> Value {
        match (r#type, schema["format"].as_str()) {
            _ if schema["const"].is_string() => json!([schema["const"]]),
            _ if schema["enum"].is_array() => schema["enum"].clone(),
            (_, Some("quantity")) => json!(["250m", "3Gi", "12"]),
            (_, Some("date-time")) => json!(["2031-02-03T04:05:06Z", "1999-12-31T23:59:59Z"]),
            (_, Some("int32")) => json!([1, 300, -1, i32::MAX]),
            (_, Some("int64")) => json!([1, -7, 1_i64 << 40]),
            (Some("integer" | "number"), _) => json!([1, 200]),
            (Some("boolean"), _) => json!([true, self.is_full]),
            // Some fields hold base64.
            (Some("string"), _) => json!(["text", "/+8=", "long".repeat(40)]),
            _ => panic!("no samples for {schema}"),
        }
    }
}

/// A value for the fields whose schema allows more than is ever stored.
fn untyped(field: &str) -> Option<Value> {
    Some(match field {
        "fieldsV1" => json!({ "f:spec": { "f:replicas": {} } }),
        "typeChecking" => json!({ "expressionWarnings": [{ "fieldRef": "spec", "warning": "text" }] }),
        // Admission drops `false` from the sources of volumes that have no Rust type.
        "readOnly" | "chapAuthDiscovery" | "chapAuthSession" | "sslEnabled" => json!(true),
        "webhook" => json!({ "conversionReviewVersions": ["v1"] }),
        "openAPIV3Schema" => json!({
            "type": "object",
            "default": { "size": [0, null] },
            "properties": {
                "list": { "items": { "minimum": 0, "maximum": 1.5, "enum": [0, "a"] } },
                "closed": { "additionalProperties": false },
                "map": { "additionalProperties": { "x-kubernetes-int-or-string": true } },
            },
        }),
        _ => return None,
    })
}
