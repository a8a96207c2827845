//! A serde serializer that writes documents as protobuf, without an intermediate tree.

use serde::{
    Serialize, Serializer,
    ser::{Error, Impossible, SerializeMap, SerializeSeq, SerializeStruct},
};
use serde_json::Value;

use super::{
    EncodeError, leaves,
    table::{Label, Message, Type},
    wire::{Open, Writer},
};

type EncodeResult = Result<(), EncodeError>;

/// Writes a document as the field `number`. Fields that the message lacks are left out.
pub(super) fn document(
    out: &mut Writer,
    number: u32,
    message: &'static Message,
    value: &impl Serialize,
) -> EncodeResult {
    Slot::new(out, number, Label::Pointer, message.r#type).write(value)
}

/// The field that a value is written to.
struct Slot<'a> {
    out: &'a mut Writer,
    number: u32,
    label: Label,
    r#type: Type,
}

impl<'a> Slot<'a> {
    fn new(out: &'a mut Writer, number: u32, label: Label, r#type: Type) -> Self {
        Self {
            out,
            number,
            label,
            r#type,
        }
    }

    fn write<T: Serialize + ?Sized>(self, value: &T) -> EncodeResult {
        if matches!(self.label, Label::List | Label::Map) {
            return value.serialize(self);
        }
        if self.r#type == Type::Json {
            let json = serde_json::to_vec(value).map_err(Error::custom)?;
            self.out.message(self.number, |out| out.bytes(1, json));
            return Ok(());
        }
        match self.r#type.message().filter(|message| message.is_union()) {
            Some(union) => self.write_union(union, &serde_json::to_value(value).map_err(Error::custom)?),
            None => value.serialize(self),
        }
    }

    fn write_union(self, union: &Message, value: &Value) -> EncodeResult {
        self.out.message(self.number, |out| {
            for field in &union.fields {
                if field.r#type == Type::Bool {
                    out.integer(field.number, (value != false).into());
                } else if !value.is_boolean() && value.is_array() == (field.label == Label::List) {
                    Slot::new(out, field.number, field.label, field.r#type).write(value)?;
                }
            }
            Ok(())
        })
    }

    fn mismatch(&self, found: &str) -> EncodeError {
        EncodeError(format!("{found} does not fit {:?}", self.r#type))
    }
}

macro_rules! widen {
    ($($method:ident($type:ty)),*) => {
        $(fn $method(self, value: $type) -> EncodeResult {
            self.serialize_i64(value.into())
        })*
    };
}

/// Parts of serde's data model that no document uses.
macro_rules! refuse {
    ($($method:ident($($type:ty),*) -> $ok:ty;)*) => {
        $(fn $method(self, $(_: $type),*) -> Result<$ok, EncodeError> {
            Err(self.mismatch(stringify!($method)))
        })*
    };
}

impl<'a> Serializer for Slot<'a> {
    type Ok = ();
    type Error = EncodeError;
    type SerializeSeq = Self;
    type SerializeMap = Mapping<'a>;
    type SerializeStruct = Mapping<'a>;
    type SerializeTuple = Impossible<(), EncodeError>;
    type SerializeTupleStruct = Impossible<(), EncodeError>;
    type SerializeTupleVariant = Impossible<(), EncodeError>;
    type SerializeStructVariant = Impossible<(), EncodeError>;

    widen!(serialize_i8(i8), serialize_i16(i16), serialize_i32(i32));
    widen!(serialize_u8(u8), serialize_u16(u16), serialize_u32(u32));

    refuse! {
        serialize_f32(f32) -> ();
        serialize_char(char) -> ();
        serialize_bytes(&[u8]) -> ();
        serialize_unit_struct(&'static str) -> ();
        serialize_tuple(usize) -> Self::SerializeTuple;
        serialize_tuple_struct(&'static str, usize) -> Self::SerializeTuple;
        serialize_tuple_variant(&'static str, u32, &'static str, usize) -> Self::SerializeTuple;
        serialize_struct_variant(&'static str, u32, &'static str, usize) -> Self::SerializeTuple;
    }

    fn serialize_bool(self, value: bool) -> EncodeResult {
        if self.r#type != Type::Bool {
            return Err(self.mismatch("a boolean"));
        }
        self.out.integer(self.number, value.into());
        Ok(())
    }

    fn serialize_i64(self, value: i64) -> EncodeResult {
        leaves::encode_integer(self.out, self.number, self.r#type, value)
            .ok_or_else(|| self.mismatch("an integer"))
    }

    fn serialize_u64(self, value: u64) -> EncodeResult {
        match i64::try_from(value) {
            Ok(value) => self.serialize_i64(value),
            Err(_) => self.serialize_f64(value as f64),
        }
    }

    fn serialize_f64(self, value: f64) -> EncodeResult {
        match self.r#type {
            Type::Double => self.out.double(self.number, value),
            _ if value.fract() == 0.0 => return self.serialize_i64(value as i64),
            _ => return Err(self.mismatch("a fraction")),
        }
        Ok(())
    }

    fn serialize_str(self, text: &str) -> EncodeResult {
        leaves::encode_text(self.out, self.number, self.r#type, text).ok_or_else(|| self.mismatch("the text"))
    }

    fn serialize_none(self) -> EncodeResult {
        Ok(())
    }

    fn serialize_unit(self) -> EncodeResult {
        Ok(())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> EncodeResult {
        value.serialize(self)
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> EncodeResult {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> EncodeResult {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: &T,
    ) -> EncodeResult {
        Err(self.mismatch(variant))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, EncodeError> {
        if self.label == Label::List {
            Ok(self)
        } else {
            Err(self.mismatch("a list"))
        }
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Mapping<'a>, EncodeError> {
        let message = match self.r#type.message() {
            _ if self.label == Label::Map => None,
            Some(message) => Some((message, self.out.open(self.number))),
            None => return Err(self.mismatch("a mapping")),
        };
        Ok(Mapping {
            slot: self,
            message,
            key: Value::Null,
        })
    }

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Mapping<'a>, EncodeError> {
        self.serialize_map(None)
    }
}

impl SerializeSeq for Slot<'_> {
    type Ok = ();
    type Error = EncodeError;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, item: &T) -> EncodeResult {
        Slot::new(self.out, self.number, Label::Pointer, self.r#type).write(item)
    }

    fn end(self) -> EncodeResult {
        Ok(())
    }
}

/// Writes the fields of a message, or the entries of a map.
struct Mapping<'a> {
    slot: Slot<'a>,
    /// `None` for a map.
    message: Option<(&'static Message, Open)>,
    /// The key whose value comes next.
    key: Value,
}

impl Mapping<'_> {
    fn put<T: Serialize + ?Sized>(&mut self, key: &str, value: &T) -> EncodeResult {
        let Some((slot, wrapper)) = self.begin(key) else {
            return Ok(());
        };
        let done = slot.write(value);
        self.finish(key, wrapper, done)
    }

    /// Also opens the map entry or the inlined structs around the value. Decoders merge the occurrences of an inlined struct.
    fn begin(&mut self, key: &str) -> Option<(Slot<'_>, [Option<Open>; 2])> {
        let out = &mut *self.slot.out;
        let Some((message, _)) = self.message else {
            let entry = out.open(self.slot.number);
            out.bytes(1, key);
            return Some((
                Slot::new(out, 2, Label::Pointer, self.slot.r#type),
                [Some(entry), None],
            ));
        };
        let (inlined, field) = message.locate(key)?;
        let wrapper = inlined.map(|number| number.map(|number| out.open(number)));
        Some((Slot::new(out, field.number, field.label, field.r#type), wrapper))
    }

    fn finish(&mut self, key: &str, wrappers: [Option<Open>; 2], done: EncodeResult) -> EncodeResult {
        for wrapper in wrappers.into_iter().rev().flatten() {
            self.slot.out.close(wrapper);
        }
        done.map_err(|EncodeError(why)| EncodeError(format!("{key}: {why}")))
    }
}

impl SerializeMap for Mapping<'_> {
    type Ok = ();
    type Error = EncodeError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> EncodeResult {
        self.key = serde_json::to_value(key).map_err(Error::custom)?;
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> EncodeResult {
        let key = self.key.take();
        self.put(key.as_str().unwrap_or_default(), value)
    }

    fn end(self) -> EncodeResult {
        if let Some((_, open)) = self.message {
            self.slot.out.close(open);
        }
        Ok(())
    }
}

impl SerializeStruct for Mapping<'_> {
    type Ok = ();
    type Error = EncodeError;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> EncodeResult {
        self.put(name, value)
    }

    fn end(self) -> EncodeResult {
        SerializeMap::end(self)
    }
}

impl Error for EncodeError {
    fn custom<T: std::fmt::Display>(message: T) -> Self {
        Self(message.to_string())
    }
}
