//! Reads and writes fields in protobuf's wire format, without a schema.

use prost::encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint};

/// The value of a field.
#[derive(Clone, Copy, Debug)]
pub(super) enum Raw<'a> {
    Varint(u64),
    Fixed(&'a [u8]),
    Bytes(&'a [u8]),
}

/// Takes the next field, with its number, from `bytes`; `None` if it is malformed.
pub(super) fn take_field<'a>(bytes: &mut &'a [u8]) -> Option<(u32, Raw<'a>)> {
    let (number, wire_type) = decode_key(bytes).ok()?;
    let raw = match wire_type {
        WireType::Varint => Raw::Varint(decode_varint(bytes).ok()?),
        WireType::SixtyFourBit => Raw::Fixed(bytes.split_off(..8)?),
        WireType::ThirtyTwoBit => Raw::Fixed(bytes.split_off(..4)?),
        WireType::LengthDelimited => {
            let length = usize::try_from(decode_varint(bytes).ok()?).ok()?;
            Raw::Bytes(bytes.split_off(..length)?)
        }
        WireType::StartGroup | WireType::EndGroup => return None,
    };
    Some((number, raw))
}

/// Appends fields to a buffer.
#[derive(Debug, Default)]
pub(crate) struct Writer(pub(crate) Vec<u8>);

/// The position of the length of a nested message that is still being written.
#[derive(Clone, Copy, Debug)]
pub(super) struct Open(usize);

impl Writer {
    pub(crate) fn integer(&mut self, number: u32, value: i64) {
        encode_key(number, WireType::Varint, &mut self.0);
        encode_varint(value.cast_unsigned(), &mut self.0);
    }

    pub(crate) fn double(&mut self, number: u32, value: f64) {
        prost::encoding::double::encode(number, &value, &mut self.0);
    }

    pub(crate) fn bytes(&mut self, number: u32, value: impl AsRef<[u8]>) {
        encode_key(number, WireType::LengthDelimited, &mut self.0);
        encode_varint(value.as_ref().len() as u64, &mut self.0);
        self.0.extend_from_slice(value.as_ref());
    }

    pub(crate) fn message<T>(&mut self, number: u32, fields: impl FnOnce(&mut Self) -> T) -> T {
        let open = self.open(number);
        let result = fields(self);
        self.close(open);
        result
    }

    /// Reserves one byte for the length, which is enough for most messages.
    pub(super) fn open(&mut self, number: u32) -> Open {
        encode_key(number, WireType::LengthDelimited, &mut self.0);
        self.0.push(0);
        Open(self.0.len() - 1)
    }

    pub(super) fn close(&mut self, Open(at): Open) {
        let length = self.0.len() - at - 1;
        if let Ok(short @ ..0x80) = u8::try_from(length) {
            self.0[at] = short;
        } else {
            let mut varint = Vec::new();
            encode_varint(length as u64, &mut varint);
            self.0.splice(at..=at, varint);
        }
    }
}
