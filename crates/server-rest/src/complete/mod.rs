//! Serializes objects with the default values that skep omits. Generated clients refuse an object without its required
//! fields, and kubectl dereferences pointers that Kubernetes always sets.
//!
//! The fields are added by an adapter around the serializer, in the same pass.

mod document;
mod fields;

use std::fmt::Display;

use serde::{
    Serialize, Serializer,
    ser::{SerializeMap, SerializeSeq, SerializeStruct},
};
use skep_api::Object;

pub(crate) use self::document::has_derived_fields;
pub use self::document::{document, remove_additions};
use self::fields::{Fields, Omitted};

/// A value that is serialized with its omitted fields.
pub(crate) struct Complete<'a, T: ?Sized> {
    value: &'a T,
    /// If empty, the fields are looked up by the name of the value's type. An [`Object`] is a map, which has no name.
    entries: Fields,
}

impl<'a> Complete<'a, Object> {
    pub(crate) fn object(value: &'a Object) -> Self {
        let entries = fields::of(value.kind().as_str());
        Self { value, entries }
    }
}

fn nested<T: ?Sized>(value: &T) -> Complete<'_, T> {
    Complete { value, entries: &[] }
}

impl<T: Serialize + ?Sized> Serialize for Complete<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value.serialize(Adapter::new(serializer, self.entries))
    }
}

impl Serialize for Omitted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match *self {
            Self::Text(text) => serializer.serialize_str(text),
            Self::Zero => serializer.serialize_i32(0),
            Self::False => serializer.serialize_bool(false),
            Self::True => serializer.serialize_bool(true),
            Self::Struct(name) => serializer.collect_map(fields::of(name).iter().copied()),
        }
    }
}

/// Wraps a serializer, or its state within a struct, map or sequence.
struct Adapter<S> {
    inner: S,
    fields: Fields,
    /// A bit for each of `fields` that the value has written itself.
    written: u32,
    /// In a map: the fields of the value whose key has just been written.
    of_value: Fields,
}

impl<S> Adapter<S> {
    fn new(inner: S, fields: Fields) -> Self {
        Self {
            inner,
            fields,
            written: 0,
            of_value: &[],
        }
    }

    fn note(&mut self, name: &str) {
        self.written |= bit(self.fields, name);
    }
}

fn bit(fields: Fields, name: &str) -> u32 {
    fields
        .iter()
        .position(|(other, _)| *other == name)
        .map_or(0, |index| 1 << index)
}

fn missing(fields: Fields, written: u32) -> impl Iterator<Item = (&'static str, Omitted)> {
    let fields = fields.iter().enumerate();
    fields
        .filter(move |(index, _)| written & (1 << index) == 0)
        .map(|(_, field)| *field)
}

macro_rules! forward {
    ($($method:ident($($argument:ident: $type:ty),*) -> $result:ident;)*) => {
        $(fn $method(self, $($argument: $type),*) -> Result<S::$result, S::Error> {
            self.inner.$method($($argument),*)
        })*
    };
}

type Name = &'static str;

impl<S: Serializer> Serializer for Adapter<S> {
    type Ok = S::Ok;
    type Error = S::Error;
    type SerializeSeq = Adapter<S::SerializeSeq>;
    type SerializeMap = Adapter<S::SerializeMap>;
    type SerializeStruct = Adapter<S::SerializeStruct>;
    type SerializeTuple = S::SerializeTuple;
    type SerializeTupleStruct = S::SerializeTupleStruct;
    type SerializeTupleVariant = S::SerializeTupleVariant;
    type SerializeStructVariant = S::SerializeStructVariant;

    forward! {
        serialize_bool(value: bool) -> Ok;
        serialize_i8(value: i8) -> Ok;
        serialize_i16(value: i16) -> Ok;
        serialize_i32(value: i32) -> Ok;
        serialize_i64(value: i64) -> Ok;
        serialize_u8(value: u8) -> Ok;
        serialize_u16(value: u16) -> Ok;
        serialize_u32(value: u32) -> Ok;
        serialize_u64(value: u64) -> Ok;
        serialize_f32(value: f32) -> Ok;
        serialize_f64(value: f64) -> Ok;
        serialize_char(value: char) -> Ok;
        serialize_str(value: &str) -> Ok;
        serialize_bytes(value: &[u8]) -> Ok;
        serialize_none() -> Ok;
        serialize_unit() -> Ok;
        serialize_unit_struct(name: Name) -> Ok;
        serialize_unit_variant(name: Name, index: u32, variant: Name) -> Ok;
        serialize_tuple(len: usize) -> SerializeTuple;
        serialize_tuple_struct(name: Name, len: usize) -> SerializeTupleStruct;
        serialize_tuple_variant(name: Name, index: u32, variant: Name, len: usize) -> SerializeTupleVariant;
        serialize_struct_variant(name: Name, index: u32, variant: Name, len: usize) -> SerializeStructVariant;
    }

    fn collect_str<T: Display + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        self.inner.collect_str(value)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        self.inner.serialize_some(&nested(value))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.inner.serialize_newtype_struct(name, &nested(value))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: Name,
        index: u32,
        variant: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.inner
            .serialize_newtype_variant(name, index, variant, &nested(value))
    }

    fn serialize_seq(self, len: Option<usize>) -> Result<Self::SerializeSeq, S::Error> {
        Ok(Adapter::new(self.inner.serialize_seq(len)?, &[]))
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self::SerializeMap, S::Error> {
        Ok(Adapter::new(self.inner.serialize_map(None)?, self.fields))
    }

    fn serialize_struct(self, name: Name, len: usize) -> Result<Self::SerializeStruct, S::Error> {
        let fields = if self.fields.is_empty() {
            fields::of(name)
        } else {
            self.fields
        };
        Ok(Adapter::new(
            self.inner.serialize_struct(name, len + fields.len())?,
            fields,
        ))
    }
}

impl<S: SerializeSeq> SerializeSeq for Adapter<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), S::Error> {
        self.inner.serialize_element(&nested(value))
    }

    fn end(self) -> Result<S::Ok, S::Error> {
        self.inner.end()
    }
}

impl<S: SerializeMap> SerializeMap for Adapter<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), S::Error> {
        if !self.fields.is_empty()
            && let Ok(serde_json::Value::String(name)) = serde_json::to_value(key)
        {
            self.note(&name);
            self.of_value = fields::within(self.fields, &name);
        }
        self.inner.serialize_key(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), S::Error> {
        self.inner.serialize_value(&Complete {
            value,
            entries: self.of_value,
        })
    }

    fn end(mut self) -> Result<S::Ok, S::Error> {
        for (name, value) in missing(self.fields, self.written) {
            self.inner.serialize_entry(name, &value)?;
        }
        self.inner.end()
    }
}

impl<S: SerializeStruct> SerializeStruct for Adapter<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, name: Name, value: &T) -> Result<(), S::Error> {
        self.note(name);
        self.inner.serialize_field(name, &nested(value))
    }

    fn end(mut self) -> Result<S::Ok, S::Error> {
        for (name, value) in missing(self.fields, self.written) {
            self.inner.serialize_field(name, &value)?;
        }
        self.inner.end()
    }
}

#[cfg(test)]
mod tests;
