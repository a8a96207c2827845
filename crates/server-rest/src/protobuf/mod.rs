//! Kubernetes' protobuf encoding, which Go clients prefer: documents are converted by a table of field numbers.
//!
//! An encoded object is `k8s\0` and an envelope (`runtime.Unknown`) with its `apiVersion`, `kind` and message.

mod decode;
mod encode;
mod extensions;
mod leaves;
pub(crate) mod table;
pub(crate) mod wire;

use prost::Message as _;
use serde::Serialize;
use serde_json::{Map, Value};

pub use self::extensions::{remove_extensions, restore_extensions};
use self::{
    table::Message,
    wire::{Open, Writer},
};
use crate::ApiError;

/// The content type of objects and lists.
pub const MEDIA_TYPE: &str = "application/vnd.kubernetes.protobuf";

/// The content type of a stream of [`watch_event`]s.
pub const WATCH_MEDIA_TYPE: &str = "application/vnd.kubernetes.protobuf;stream=watch";

const MAGIC: &[u8] = b"k8s\0";

/// Why a request body cannot be decoded.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The prefix is missing, or the envelope is malformed.
    #[error("the body is not Kubernetes' protobuf: expected `k8s\\0` and a runtime.Unknown message")]
    Envelope,
    /// The table lacks this `apiVersion` and `kind`.
    #[error("kind {1:?} of {0:?} has no protobuf encoding: send application/json")]
    Kind(String, String),
    /// The path of the field, with a dot before each name.
    #[error("body{0}: the protobuf value is truncated or of the wrong type")]
    Malformed(String),
    /// The nesting exceeds the limit.
    #[error("the body has messages nested deeper than {}", decode::DEPTH_MAX)]
    TooDeep,
    /// The document would take too much memory.
    #[error("the body has too many values: split the object")]
    TooMany,
}

/// A document does not fit the message of its kind.
#[derive(Debug, thiserror::Error)]
#[error("cannot encode as protobuf: {0}")]
pub struct EncodeError(String);

impl From<EncodeError> for ApiError {
    fn from(error: EncodeError) -> Self {
        Self::internal(format!("the answer cannot be encoded as protobuf: {error}"))
    }
}

/// Encodes a list item by item.
#[derive(Debug)]
pub struct List {
    out: Writer,
    body: Open,
    item: &'static Message,
}

#[derive(prost::Message)]
struct Envelope {
    #[prost(message, required, tag = "1")]
    type_meta: TypeMeta,
    #[prost(bytes = "vec", tag = "2")]
    body: Vec<u8>,
}

#[derive(prost::Message)]
struct TypeMeta {
    #[prost(string, tag = "1")]
    api_version: String,
    #[prost(string, tag = "2")]
    kind: String,
}

/// True if the kind has a protobuf encoding. Custom resources, skep's own kinds and beta versions have none.
pub fn supports(api_version: &str, kind: &str) -> bool {
    Message::of_kind(api_version, kind).is_some()
}

/// Decodes an object to a document, without the zero values that Go writes for unset fields.
///
/// # Errors
/// If the body is malformed, or its kind has no protobuf encoding.
pub fn decode(bytes: &[u8]) -> Result<Value, DecodeError> {
    let envelope = bytes
        .strip_prefix(MAGIC)
        .and_then(|bytes| Envelope::decode(bytes).ok());
    let Envelope {
        type_meta: TypeMeta { api_version, kind },
        body,
    } = envelope.ok_or(DecodeError::Envelope)?;
    let Some(message) = Message::of_kind(&api_version, &kind) else {
        return Err(DecodeError::Kind(api_version, kind));
    };
    let mut document = Map::from_iter([
        ("apiVersion".to_owned(), api_version.into()),
        ("kind".to_owned(), kind.into()),
    ]);
    decode::document(message, &body, &mut document)?;
    Ok(document.into())
}

/// Encodes a document, without the fields that Kubernetes lacks; see [`restore_extensions`].
///
/// # Errors
/// If the kind has no protobuf encoding, or a field has another type in Kubernetes.
pub fn encode(api_version: &str, kind: &str, document: &impl Serialize) -> Result<Vec<u8>, EncodeError> {
    let mut out = envelope(api_version, kind);
    encode::document(&mut out, 2, message(api_version, kind)?, document)?;
    Ok(out.0)
}

/// A length-prefixed event of a watch, for a result of [`encode()`].
pub fn watch_event(event_type: &str, encoded: &[u8]) -> Vec<u8> {
    let mut out = Writer(vec![0; 4]);
    out.bytes(1, event_type);
    out.message(2, |out| out.bytes(1, encoded));
    let length = u32::try_from(out.0.len() - 4).expect("objects are limited to megabytes");
    out.0[..4].copy_from_slice(&length.to_be_bytes());
    out.0
}

impl List {
    /// An empty list with this `ListMeta`.
    ///
    /// # Errors
    /// As [`encode()`].
    pub fn new(api_version: &str, item_kind: &str, metadata: &impl Serialize) -> Result<Self, EncodeError> {
        let mut out = envelope(api_version, &format!("{item_kind}List"));
        let body = out.open(2);
        encode::document(&mut out, 1, Message::named("meta.v1.ListMeta"), metadata)?;
        Ok(Self {
            out,
            body,
            item: message(api_version, item_kind)?,
        })
    }

    /// Appends an item.
    ///
    /// # Errors
    /// As [`encode()`]; the list is unusable then.
    pub fn push(&mut self, item: &impl Serialize) -> Result<(), EncodeError> {
        encode::document(&mut self.out, 2, self.item, item)
    }

    /// The response body.
    pub fn finish(mut self) -> Vec<u8> {
        self.out.close(self.body);
        self.out.0
    }
}

impl DecodeError {
    fn within(self, field: &str) -> Self {
        match self {
            Self::Malformed(path) if !field.is_empty() => Self::Malformed(format!(".{field}{path}")),
            other => other,
        }
    }
}

/// The prefix and the envelope up to its body.
fn envelope(api_version: &str, kind: &str) -> Writer {
    let mut out = Writer(MAGIC.to_vec());
    out.message(1, |out| {
        out.bytes(1, api_version);
        out.bytes(2, kind);
    });
    out
}

fn message(api_version: &str, kind: &str) -> Result<&'static Message, EncodeError> {
    Message::of_kind(api_version, kind)
        .ok_or_else(|| EncodeError(format!("{kind} of {api_version} has no message")))
}
