//! Decodes a message to the document that a Go client would have sent as JSON.

use std::cell::Cell;

use serde_json::{Map, Value};

use super::{
    DecodeError, leaves,
    table::{Field, Label, Message, Type},
    wire::{Raw, take_field},
};
use crate::shape::{DECODED_BYTES_MAX, MAPPING_BYTES, VALUE_BYTES, weight_of_json};

/// The deepest nesting of messages; only the schemas of custom resources are recursive.
pub(super) const DEPTH_MAX: usize = 60;

/// How deep a message lies, and the memory that its whole document has taken so far.
#[derive(Clone, Copy)]
struct Limits<'a> {
    depth: usize,
    decoded_bytes: &'a Cell<usize>,
}

impl Limits<'_> {
    fn deeper(self) -> Self {
        Self {
            depth: self.depth + 1,
            ..self
        }
    }

    fn spend(self, bytes: usize) -> Result<(), DecodeError> {
        self.decoded_bytes.update(|spent| spent + bytes);
        if self.decoded_bytes.get() > DECODED_BYTES_MAX {
            return Err(DecodeError::TooMany);
        }
        Ok(())
    }
}

/// Adds the fields of a whole document to `object`.
pub(super) fn document(
    message: &Message,
    bytes: &[u8],
    object: &mut Map<String, Value>,
) -> Result<(), DecodeError> {
    let limits = Limits {
        depth: 0,
        decoded_bytes: &Cell::new(0),
    };
    fields(message, bytes, object, limits)
}

/// Adds the message's fields to `object`. Unknown numbers are skipped, as protobuf prescribes.
fn fields(
    message: &Message,
    mut bytes: &[u8],
    object: &mut Map<String, Value>,
    limits: Limits<'_>,
) -> Result<(), DecodeError> {
    if limits.depth > DEPTH_MAX {
        return Err(DecodeError::TooDeep);
    }
    while !bytes.is_empty() {
        let (number, raw) = take_field(&mut bytes).ok_or_else(malformed)?;
        if let Some(known) = message.fields.iter().find(|field| field.number == number) {
            field(known, raw, object, limits).map_err(|error| error.within(known.name))?;
        }
    }
    Ok(())
}

fn field(
    field: &Field,
    raw: Raw<'_>,
    object: &mut Map<String, Value>,
    limits: Limits<'_>,
) -> Result<(), DecodeError> {
    if let Some(message) = field.inlined() {
        return fields(message, nested(raw)?, object, limits);
    }
    match field.label {
        Label::List => {
            if let Value::Array(list) = object
                .entry(field.name)
                .or_insert_with(|| Value::Array(Vec::new()))
            {
                items(field.r#type, raw, list, limits)?;
            }
        }
        Label::Map => {
            let (key, value) = entry(field.r#type, nested(raw)?, limits)?;
            object.entry(field.name).or_insert(Value::Null)[key] = value;
        }
        Label::Plain | Label::Pointer => {
            let value = value(field.r#type, raw, limits)?;
            let is_unset = value.is_null() || field.label == Label::Plain && is_zero(field.r#type, &value);
            if !is_unset {
                object.insert(field.name.to_owned(), value);
            }
        }
    }
    Ok(())
}

/// Appends one item, or several packed integers.
fn items(r#type: Type, raw: Raw<'_>, list: &mut Vec<Value>, limits: Limits<'_>) -> Result<(), DecodeError> {
    let (Type::Int32 | Type::Int64, Raw::Bytes(mut packed)) = (r#type, raw) else {
        list.push(value(r#type, raw, limits)?);
        return Ok(());
    };
    while !packed.is_empty() {
        let item = prost::encoding::decode_varint(&mut packed).map_err(|_| malformed())?;
        list.push(value(r#type, Raw::Varint(item), limits)?);
    }
    Ok(())
}

fn entry(r#type: Type, mut bytes: &[u8], limits: Limits<'_>) -> Result<(String, Value), DecodeError> {
    let mut key = String::new();
    let mut raw = Raw::Bytes(&[]);
    while !bytes.is_empty() {
        match take_field(&mut bytes).ok_or_else(malformed)? {
            (1, found) => key = String::from_utf8_lossy(nested(found)?).into_owned(),
            (2, found) => raw = found,
            _ => {}
        }
    }
    Ok((key, value(r#type, raw, limits)?))
}

fn value(r#type: Type, raw: Raw<'_>, limits: Limits<'_>) -> Result<Value, DecodeError> {
    limits.spend(match raw {
        Raw::Bytes(text) if r#type == Type::Json => VALUE_BYTES + weight_of_embedded(text),
        Raw::Bytes([_, ..]) if r#type.message().is_some() => VALUE_BYTES + MAPPING_BYTES,
        _ => VALUE_BYTES,
    })?;
    let Some(message) = r#type.message() else {
        return leaves::decode(r#type, raw).ok_or_else(malformed);
    };
    let mut object = Map::new();
    fields(message, nested(raw)?, &mut object, limits.deeper())?;
    if !message.is_union() {
        return Ok(object.into());
    }
    // The last variant wins: Go writes `allows` also beside a schema.
    let variant = message
        .fields
        .iter()
        .rev()
        .find_map(|field| object.remove(field.name));
    let has_list = message.fields.iter().any(|field| field.label == Label::List);
    Ok(variant.unwrap_or(if has_list {
        Value::Array(Vec::new())
    } else {
        false.into()
    }))
}

/// Embedded JSON is a text in a message of its own.
fn weight_of_embedded(mut message: &[u8]) -> usize {
    let texts = std::iter::from_fn(|| take_field(&mut message)).filter_map(|(_, raw)| nested(raw).ok());
    texts.map(weight_of_json).max().unwrap_or(0)
}

fn is_zero(r#type: Type, value: &Value) -> bool {
    match value {
        _ if r#type == Type::Json => false,
        Value::String(text) => text.is_empty() || r#type == Type::Quantity && text == "0",
        Value::Object(fields) => fields.is_empty(),
        other => other == false || other == 0,
    }
}

fn nested(raw: Raw<'_>) -> Result<&[u8], DecodeError> {
    match raw {
        Raw::Bytes(bytes) => Ok(bytes),
        Raw::Varint(_) | Raw::Fixed(_) => Err(malformed()),
    }
}

fn malformed() -> DecodeError {
    DecodeError::Malformed(String::new())
}
