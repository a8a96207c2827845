//! Derives the schemas of the Rust types, and keeps `derived.txt` equal to them. Only this crate's tests compile `schemars`.

use std::{borrow::Cow, collections::BTreeMap};

use expect_test::expect_file;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema, schema_for};
use serde_json::Value;

use super::derived;
use crate::{
    CompactMap, Condition, ControllerRevisionData, CustomObject, Kind, LabelSelector, MicroTime,
    ObjectReference, PersistentVolumeSpec, Quantity, Shared, Time,
    image::{Digest, Reference},
};

/// The Rust types that written schemas may refer to.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
struct Borrowed(Condition, LabelSelector, ObjectReference, PersistentVolumeSpec);

/// Schemas of the types whose serde is not derived.
macro_rules! inline_schemas {
    ($($type:ident: $schema:tt,)*) => {
        $(impl JsonSchema for $type {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($type).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        })*
    };
}

inline_schemas! {
    ControllerRevisionData: { "type": "object" },
    Digest: { "type": "string" },
    MicroTime: { "type": "string", "format": "date-time" },
    Quantity: { "type": ["string", "number"], "format": "quantity" },
    Reference: { "type": "string" },
    Time: { "type": "string", "format": "date-time" },
}

/// Gives a wrapper the schema of the type that it is serialized as.
macro_rules! schema_as {
    ($wrapper:ty, $plain:ty) => {
        impl<T: JsonSchema> JsonSchema for $wrapper {
            fn inline_schema() -> bool {
                <$plain>::inline_schema()
            }

            fn schema_name() -> Cow<'static, str> {
                <$plain>::schema_name()
            }

            fn schema_id() -> Cow<'static, str> {
                <$plain>::schema_id()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                <$plain>::json_schema(generator)
            }
        }
    };
}

schema_as!(Shared<T>, T);
schema_as!(CompactMap<T>, BTreeMap<String, T>);

fn render(roots: &[(&str, Schema)]) -> String {
    let mut lines = BTreeMap::new();
    for (name, schema) in roots {
        let mut root = schema.clone().to_value();
        let Value::Object(definitions) = root["$defs"].take() else {
            panic!("{name} has no definitions");
        };
        root["$defs"] = definitions.keys().cloned().collect();
        lines.insert((*name).to_owned(), root);
        for (name, definition) in definitions {
            lines.insert(format!("$defs/{name}"), definition);
        }
    }
    let lines = lines.iter().map(|(name, json)| format!("{name} {json}\n"));
    lines.collect()
}

#[test]
fn the_generated_schemas_are_those_of_the_types() {
    let mut roots = Kind::derive_schemas();
    roots.push((derived::CUSTOM, CustomObject::json_schema()));
    roots.push((derived::BORROWED, schema_for!(Borrowed)));
    let file = render(&roots);
    for (name, schema) in &roots {
        assert!(
            derived::assemble(&file, name) == *schema.as_value(),
            "a type in {name} has the name of another type: rename it"
        );
    }
    expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/src/schema/derived.txt")].assert_eq(&file);
}
