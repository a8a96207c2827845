//! [`PackedSchema`]: the form in which definitions keep their schemas.

use std::{
    borrow::Cow,
    fmt,
    sync::{Arc, OnceLock},
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// `serde_json` parses no deeper text.
const DEPTH_MAX: usize = 127;

/// An OpenAPI schema as compressed JSON, which is decoded once its kind is used. Most kinds that an operator defines have no
/// objects, and a decoded schema takes about five times the memory of its JSON. Clones share both forms.
#[derive(Clone)]
pub struct PackedSchema(Arc<Forms>);

struct Forms {
    /// LZ4.
    compressed: Box<[u8]>,
    decoded: OnceLock<Value>,
}

impl PackedSchema {
    /// The schema, which stays decoded from now on.
    pub(crate) fn kept(&self) -> &Value {
        self.0.decoded.get_or_init(|| self.decode())
    }

    /// The schema, without keeping it decoded.
    pub(crate) fn once(&self) -> Cow<'_, Value> {
        self.0
            .decoded
            .get()
            .map_or_else(|| Cow::Owned(self.decode()), Cow::Borrowed)
    }

    fn decode(&self) -> Value {
        let json =
            lz4_flex::block::decompress_size_prepended(&self.0.compressed).expect("it was compressed here");
        serde_json::from_slice(&json).expect("a schema that is too deep was never packed alone")
    }
}

impl From<Value> for PackedSchema {
    fn from(schema: Value) -> Self {
        let json = serde_json::to_vec(&schema).expect("a value is JSON");
        let is_too_deep = depth(&schema) > DEPTH_MAX;
        Self(Arc::new(Forms {
            // A copy, as the compressor's buffer has room for the worst case.
            compressed: lz4_flex::block::compress_prepend_size(&json).as_slice().into(),
            decoded: if is_too_deep {
                schema.into()
            } else {
                OnceLock::new()
            },
        }))
    }
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

impl Default for PackedSchema {
    fn default() -> Self {
        Value::Null.into()
    }
}

/// A value has one JSON, with sorted keys.
impl PartialEq for PackedSchema {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.compressed == other.0.compressed
    }
}

impl Eq for PackedSchema {}

impl fmt::Debug for PackedSchema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.once().fmt(f)
    }
}

impl Serialize for PackedSchema {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.once().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for PackedSchema {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_schema_comes_back_whole_at_any_depth() {
        let mut schema =
            json!({ "maximum": 0.1, "minimum": -1e300, "default": [1.0, u64::MAX, null, "ä\n"] });
        for _ in 0..2 * DEPTH_MAX {
            assert_eq!(*PackedSchema::from(schema.clone()).once(), schema);
            schema = json!({ "not": schema });
        }
    }

    #[test]
    fn only_its_use_keeps_a_schema_decoded() {
        let schema = PackedSchema::from(json!({ "type": "object" }));
        assert_eq!(json!(schema), json!({ "type": "object" }));
        assert!(matches!(schema.once(), Cow::Owned(_)));
        schema.clone().kept();
        assert!(matches!(schema.once(), Cow::Borrowed(_)));
    }
}
