//! Converts the types that are a single value in JSON: scalars, timestamps, quantities and embedded JSON.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use prost::Message;
use serde_json::{Number, Value};

use super::{
    table::Type,
    wire::{Raw, Writer},
};

#[derive(Message)]
struct Time {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanos: i32,
}

#[derive(Message)]
struct IntOrString {
    #[prost(bool, tag = "1")]
    is_string: bool,
    #[prost(int32, tag = "2")]
    integer: i32,
    #[prost(string, tag = "3")]
    string: String,
}

/// A quantity, or JSON.
#[derive(Message)]
struct Text {
    #[prost(string, tag = "1")]
    text: String,
}

/// `None` if the field is not of this type.
pub(super) fn decode(r#type: Type, raw: Raw<'_>) -> Option<Value> {
    Some(match (r#type, raw) {
        (Type::Bool, Raw::Varint(value)) => (value != 0).into(),
        (Type::Int32, Raw::Varint(value)) => (value as i32).into(),
        (Type::Int64, Raw::Varint(value)) => value.cast_signed().into(),
        (Type::Double, Raw::Fixed(bytes)) => number(f64::from_le_bytes(bytes.try_into().ok()?))?.into(),
        // Go's strings may hold any bytes; its JSON replaces invalid ones too.
        (Type::String, Raw::Bytes(bytes)) => String::from_utf8_lossy(bytes).into(),
        (Type::Bytes, Raw::Bytes(bytes)) => STANDARD.encode(bytes).into(),
        (Type::Time | Type::MicroTime | Type::Json, Raw::Bytes([])) => Value::Null,
        (Type::Time, Raw::Bytes(bytes)) => format!("{:.0}", timestamp(bytes)?).into(),
        (Type::MicroTime, Raw::Bytes(bytes)) => format!("{:.6}", timestamp(bytes)?).into(),
        (Type::Quantity, Raw::Bytes(bytes)) => Text::decode(bytes).ok()?.text.into(),
        (Type::Json, Raw::Bytes(bytes)) => serde_json::from_str(&Text::decode(bytes).ok()?.text).ok()?,
        (Type::IntOrString, Raw::Bytes(bytes)) => {
            let value = IntOrString::decode(bytes).ok()?;
            if value.is_string {
                value.string.into()
            } else {
                value.integer.into()
            }
        }
        _ => return None,
    })
}

fn timestamp(bytes: &[u8]) -> Option<Timestamp> {
    let time = Time::decode(bytes).ok()?;
    Timestamp::new(time.seconds, time.nanos).ok()
}

/// Whole numbers have no fraction in Go's JSON.
fn number(value: f64) -> Option<Number> {
    let whole = value as i64;
    if whole as f64 == value {
        Some(whole.into())
    } else {
        Number::from_f64(value)
    }
}

/// `None` if the text is not of this type.
pub(super) fn encode_text(out: &mut Writer, number: u32, r#type: Type, text: &str) -> Option<()> {
    match r#type {
        Type::String => out.bytes(number, text),
        Type::Bytes => out.bytes(number, STANDARD.decode(text).ok()?),
        Type::Quantity => out.message(number, |out| out.bytes(1, text)),
        Type::IntOrString => out.message(number, |out| {
            out.integer(1, 1);
            out.bytes(3, text);
        }),
        Type::Time | Type::MicroTime => {
            let time: Timestamp = text.parse().ok()?;
            out.message(number, |out| {
                out.integer(1, time.as_second());
                out.integer(2, time.subsec_nanosecond().into());
            });
        }
        _ => return None,
    }
    Some(())
}

/// `None` if the type is not numeric.
pub(super) fn encode_integer(out: &mut Writer, number: u32, r#type: Type, value: i64) -> Option<()> {
    match r#type {
        Type::Int32 | Type::Int64 => out.integer(number, value),
        Type::Double => out.double(number, value as f64),
        Type::IntOrString => out.message(number, |out| out.integer(2, value)),
        _ => return None,
    }
    Some(())
}
