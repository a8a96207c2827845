//! Decodes an [`Object`] from its document; [`Resource`] is the trait of all kinds with a Rust type.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, DeserializeOwned, MapAccess, Visitor},
};
use serde_json::{Map, Value};

use crate::{FromValue, Kind, Object, ObjectKey, ObjectMeta};

/// Implemented by every kind with a Rust type.
pub trait Resource:
    Clone
    + std::fmt::Debug
    + Default
    + PartialEq
    + Serialize
    + DeserializeOwned
    + FromValue
    + Send
    + Sync
    + 'static
{
    /// The kind.
    const KIND: Kind;

    /// Its metadata.
    fn meta(&self) -> &ObjectMeta;

    /// Its metadata, mutable.
    fn meta_mut(&mut self) -> &mut ObjectMeta;

    /// Wraps the value in an [`Object`].
    fn into_object(self) -> Object;

    /// The value inside an [`Object`], if it is of this kind.
    fn from_object(object: &Object) -> Option<&Self>;

    /// Namespace and name.
    fn key(&self) -> ObjectKey {
        self.meta().key()
    }
}

/// Why a document cannot be decoded as an object.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The document is not a mapping.
    #[error("a document must be a mapping with the fields apiVersion, kind and metadata")]
    NotAMapping,
    /// `kind` or `apiVersion` is missing.
    #[error("{0}: is missing; write for example `apiVersion: apps/v1` and `kind: Deployment`")]
    Missing(&'static str),
    /// The cluster has no such kind.
    #[error(
        "kind: `{kind}` in `{api_version}` is not a kind of this cluster; `skep api-resources` lists them"
    )]
    UnknownKind {
        /// As written.
        api_version: String,
        /// As written.
        kind: String,
    },
    /// A field has the wrong type or value.
    #[error("{kind}: {source}")]
    Field {
        /// The document's kind.
        kind: Kind,
        /// The decoder's error.
        source: serde_json::Error,
    },
}

/// An object's body behind its `apiVersion` and `kind`.
#[derive(Serialize)]
struct Document<'a> {
    #[serde(rename = "apiVersion")]
    api_version: &'static str,
    kind: &'static str,
    #[serde(flatten)]
    body: &'a dyn erased_serde::Serialize,
}

/// The body is type-erased, so that a format does not compile an encoder for every type of every kind:
/// docs/develop/tuning.md#one-encoder
impl Serialize for Object {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let document = Document {
            api_version: self.kind().api_version(),
            kind: self.kind().as_str(),
            body: self.body(),
        };
        document.serialize(serializer)
    }
}

impl Object {
    /// Namespace and name.
    pub fn key(&self) -> ObjectKey {
        self.meta().key()
    }

    /// Decodes a document of a built-in kind; `null` means that the field is not set, as in Kubernetes.
    ///
    /// # Errors
    /// Names the first field that does not fit. Use the schema check to get all of them.
    pub fn from_value(value: Value) -> Result<Self, DecodeError> {
        Self::from_document(Self::kind_of(&value)?, value)
    }

    /// Decodes a document of a known kind, built-in or custom. Untyped content keeps `null`: the data of a revision, and
    /// custom objects outside their metadata.
    ///
    /// # Errors
    /// Names the first field that does not fit.
    pub fn from_document(kind: Kind, mut value: Value) -> Result<Self, DecodeError> {
        if let Some(fields) = value.as_object_mut() {
            fields.remove("apiVersion");
            fields.remove("kind");
        }
        if !kind.is_custom() {
            let untyped = value.get_mut("data").filter(|_| kind == Kind::ControllerRevision);
            let untyped = untyped.map(Value::take).filter(|data| !data.is_null());
            drop_nulls(&mut value);
            if let Some(data) = untyped {
                value["data"] = data;
            }
        } else if let Some(metadata) = value.get_mut("metadata") {
            drop_nulls(metadata);
        }
        Self::body_from_value(kind, value).map_err(|source| DecodeError::Field { kind, source })
    }

    /// Decodes a document without `apiVersion`, `kind` and `null` values.
    pub(crate) fn from_body(kind: Kind, body: Value) -> Result<Self, serde_json::Error> {
        Self::body_from_value(kind, body)
    }

    /// The built-in kind that a document names.
    ///
    /// # Errors
    /// If `apiVersion` or `kind` is missing or unknown.
    pub fn kind_of(value: &Value) -> Result<Kind, DecodeError> {
        let fields = value.as_object().ok_or(DecodeError::NotAMapping)?;
        let text = |name: &'static str| {
            fields
                .get(name)
                .and_then(Value::as_str)
                .filter(|text| !text.is_empty())
                .ok_or(DecodeError::Missing(name))
        };
        let api_version = text("apiVersion")?;
        let name = text("kind")?;
        Kind::from_name(name)
            .filter(|kind| kind.api_version() == api_version)
            .ok_or_else(|| DecodeError::UnknownKind {
                api_version: api_version.to_owned(),
                kind: name.to_owned(),
            })
    }

    /// Converts the object to its document, `apiVersion` and `kind` first.
    pub fn to_value(&self) -> Value {
        let mut fields = Map::new();
        fields.insert("apiVersion".to_owned(), self.kind().api_version().into());
        fields.insert("kind".to_owned(), self.kind().as_str().into());
        let body = self
            .body_to_value()
            .expect("objects hold nothing that JSON cannot hold");
        if let Value::Object(body) = body {
            fields.extend(body);
        }
        Value::Object(fields)
    }
}

impl Object {
    /// Decodes a stored object.
    ///
    /// # Errors
    /// If the text is not the JSON of an object.
    #[inline(never)]
    pub fn from_json(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json)
    }
}

/// For stored objects. A custom object gets a [provisional](Kind::provisional) kind, which the state replaces.
impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

/// Decodes documents in one pass if `apiVersion` and `kind` come first, as in those that skep writes; others by way of a
/// JSON value.
struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping with the fields apiVersion, kind and metadata")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object, A::Error> {
        let mut head = Map::new();
        for expected in ["apiVersion", "kind"] {
            let Some(name) = map.next_key::<String>()? else {
                break;
            };
            let in_order = name == expected;
            head.insert(name, map.next_value()?);
            if !in_order {
                break;
            }
        }
        let head = Value::Object(head);
        if let Ok(kind) = Object::kind_of(&head) {
            return Object::body_from_map(kind, map);
        }
        let Value::Object(mut fields) = head else {
            unreachable!("it was made of fields")
        };
        while let Some((name, value)) = map.next_entry()? {
            fields.insert(name, value);
        }
        from_stored(Value::Object(fields)).map_err(de::Error::custom)
    }
}

pub(crate) fn from_stored(document: Value) -> Result<Object, DecodeError> {
    let kind = match Object::kind_of(&document) {
        Err(DecodeError::UnknownKind { api_version, kind }) => {
            let namespaced = document["metadata"]["namespace"].is_string();
            Kind::provisional(&api_version, &kind, namespaced)
                .ok_or(DecodeError::UnknownKind { api_version, kind })?
        }
        known => known?,
    };
    Object::from_document(kind, document)
}

/// Removes every field that is `null`, at any depth.
pub(crate) fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
