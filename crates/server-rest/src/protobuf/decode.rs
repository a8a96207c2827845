//! Decodes a message to the document that a Go client would have sent as JSON.

use serde_json::{Map, Value};

use super::{
    DecodeError, leaves,
    table::{Field, Label, Message, Type},
    wire::{Raw, take_field},
};

/// The deepest nesting of messages; only the schemas of custom resources are recursive.
pub(super) const DEPTH_MAX: usize = 60;

/// Adds the message's fields to `object`. Unknown numbers are skipped, as protobuf prescribes.
pub(super) fn fields(
    message: &Message,
    mut bytes: &[u8],
    object: &mut Map<String, Value>,
    depth: usize,
) -> Result<(), DecodeError> {
    if depth > DEPTH_MAX {
        return Err(DecodeError::TooDeep);
    }
    while !bytes.is_empty() {
        let (number, raw) = take_field(&mut bytes).ok_or_else(malformed)?;
        if let Some(known) = message.fields.iter().find(|field| field.number == number) {
            field(known, raw, object, depth).map_err(|error| error.within(known.name))?;
        }
    }
    Ok(())
}

fn field(
    field: &Field,
    raw: Raw<'_>,
    object: &mut Map<String, Value>,
    depth: usize,
) -> Result<(), DecodeError> {
    if let Some(message) = field.inlined() {
        return fields(message, nested(raw)?, object, depth);
    }
    match field.label {
        Label::List => {
            if let Value::Array(list) = object
                .entry(field.name)
                .or_insert_with(|| Value::Array(Vec::new()))
            {
                items(field.r#type, raw, list, depth)?;
            }
        }
        Label::Map => {
            let (key, value) = entry(field.r#type, nested(raw)?, depth)?;
            object.entry(field.name).or_insert(Value::Null)[key] = value;
        }
        Label::Plain | Label::Pointer => {
            let value = value(field.r#type, raw, depth)?;
            let is_unset = value.is_null() || field.label == Label::Plain && is_zero(field.r#type, &value);
            if !is_unset {
                object.insert(field.name.to_owned(), value);
            }
        }
    }
    Ok(())
}

/// Appends one item, or several packed integers.
fn items(r#type: Type, raw: Raw<'_>, list: &mut Vec<Value>, depth: usize) -> Result<(), DecodeError> {
    let (Type::Int32 | Type::Int64, Raw::Bytes(mut packed)) = (r#type, raw) else {
        list.push(value(r#type, raw, depth)?);
        return Ok(());
    };
    while !packed.is_empty() {
        let item = prost::encoding::decode_varint(&mut packed).map_err(|_| malformed())?;
        list.push(value(r#type, Raw::Varint(item), depth)?);
    }
    Ok(())
}

fn entry(r#type: Type, mut bytes: &[u8], depth: usize) -> Result<(String, Value), DecodeError> {
    let mut key = String::new();
    let mut raw = Raw::Bytes(&[]);
    while !bytes.is_empty() {
        match take_field(&mut bytes).ok_or_else(malformed)? {
            (1, found) => key = String::from_utf8_lossy(nested(found)?).into_owned(),
            (2, found) => raw = found,
            _ => {}
        }
    }
    Ok((key, value(r#type, raw, depth)?))
}

fn value(r#type: Type, raw: Raw<'_>, depth: usize) -> Result<Value, DecodeError> {
    let Some(message) = r#type.message() else {
        return leaves::decode(r#type, raw).ok_or_else(malformed);
    };
    let mut object = Map::new();
    fields(message, nested(raw)?, &mut object, depth + 1)?;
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
