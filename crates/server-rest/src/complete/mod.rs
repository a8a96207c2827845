//! Serializes objects with the default values that skep omits. Generated clients refuse an object without its required
//! fields, and kubectl dereferences pointers that Kubernetes always sets.
//!
//! Scripts also read keys that Go's encoder writes as null, and expect times in whole seconds. The state keeps the fractions, so
//! that no grace period is cut short.
//!
//! An adapter around the serializer does all that in the same pass.

mod document;
mod fields;
mod place;

use serde::{
    Serialize, Serializer,
    ser::{SerializeMap, SerializeSeq, SerializeStruct},
};
use serde_json::Value;
use skep_api::Object;

pub use self::document::{document, remove_additions};
pub(crate) use self::document::{has_derived_fields, with_whole_seconds};
use self::{
    fields::{Fields, Omitted},
    place::{Place, before_fraction},
};
use crate::protobuf::table::{Field, Message};

/// A value that is serialized with its omitted fields.
pub(crate) struct Complete<'a, T: ?Sized> {
    value: &'a T,
    /// If empty, the fields are looked up by the name of the value's type. An [`Object`] is a map, which has no name.
    entries: Fields,
    place: Place,
}

impl<'a> Complete<'a, Object> {
    pub(crate) fn object(value: &'a Object) -> Self {
        let kind = value.kind();
        Self {
            entries: fields::of(kind.as_str()),
            ..Self::of_kind(value, kind.api_version(), kind.as_str())
        }
    }
}

impl<'a, T> Complete<'a, T> {
    /// A document of this kind.
    pub(crate) fn of_kind(value: &'a T, api_version: &str, kind: &str) -> Self {
        nested(value, Place::of_kind(api_version, kind))
    }

    /// A part of an object, such as its metadata.
    pub(crate) fn part(value: &'a T) -> Self {
        nested(value, Place::Unknown)
    }
}

fn nested<T: ?Sized>(value: &T, place: Place) -> Complete<'_, T> {
    Complete {
        value,
        entries: &[],
        place,
    }
}

impl<T: Serialize + ?Sized> Serialize for Complete<'_, T> {
    fn serialize<S: Serializer>(&self, inner: S) -> Result<S::Ok, S::Error> {
        self.value.serialize(Adapter {
            inner,
            fields: self.entries,
            place: self.place,
        })
    }
}

/// Wraps a serializer, or its state within a sequence.
struct Adapter<S> {
    inner: S,
    fields: Fields,
    place: Place,
}

/// Wraps the state of a serializer within a struct or map.
struct Mapping<S> {
    inner: S,
    keys: Keys,
    /// In a map: the fields and the place of the next value.
    of_value: (Fields, Place),
}

/// The keys that a mapping has to have: those with defaults, then those that Go always writes.
#[derive(Clone, Copy)]
struct Keys {
    fields: Fields,
    always: &'static [&'static Field],
    message: Option<&'static Message>,
    /// A bit for each key that has yet to be written.
    missing: u32,
}

impl Keys {
    fn new(fields: Fields, message: Option<&'static Message>) -> Self {
        let always = message.map_or_default(Message::always_written);
        let missing = (1 << (fields.len() + always.len())) - 1;
        Self {
            fields,
            always,
            message,
            missing,
        }
    }

    fn note(&mut self, name: &str) {
        if self.missing == 0 {
            return;
        }
        if let Some(index) = self.fields.iter().position(|(key, _)| *key == name) {
            self.missing &= !(1 << index);
        }
        if let Some(index) = self.always.iter().position(|field| field.name == name) {
            self.missing &= !(1 << (self.fields.len() + index));
        }
    }

    /// The next key that the value has not written itself.
    fn pop(&mut self) -> Option<(&'static str, Omitted)> {
        let index = self.missing.trailing_zeros() as usize;
        let (name, value) = match index.checked_sub(self.fields.len()) {
            None => self.fields[index],
            Some(index) => self
                .always
                .get(index)
                .map(|field| (field.name, Omitted::zero_of(field)))?,
        };
        if matches!(value, Omitted::Guard) {
            self.missing &= u32::MAX << self.fields.len();
            return self.pop();
        }
        self.note(name);
        Some((name, value))
    }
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
    type SerializeMap = Mapping<S::SerializeMap>;
    type SerializeStruct = Mapping<S::SerializeStruct>;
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

    fn serialize_str(self, text: &str) -> Result<S::Ok, S::Error> {
        match before_fraction(text).filter(|_| self.place.has_whole_seconds()) {
            Some(seconds) => self.inner.collect_str(&format_args!("{seconds}Z")),
            None => self.inner.serialize_str(text),
        }
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        self.inner.serialize_some(&nested(value, self.place))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.inner
            .serialize_newtype_struct(name, &nested(value, self.place))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: Name,
        index: u32,
        variant: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.inner
            .serialize_newtype_variant(name, index, variant, &nested(value, self.place))
    }

    fn serialize_seq(self, len: Option<usize>) -> Result<Self::SerializeSeq, S::Error> {
        Ok(Adapter {
            inner: self.inner.serialize_seq(len)?,
            fields: &[],
            place: self.place.of_items(),
        })
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self::SerializeMap, S::Error> {
        let place = self.place.resolved();
        Ok(Mapping {
            inner: self.inner.serialize_map(None)?,
            keys: Keys::new(self.fields, place.message("")),
            of_value: (&[], place.of_items()),
        })
    }

    fn serialize_struct(self, name: Name, len: usize) -> Result<Self::SerializeStruct, S::Error> {
        let fields = if self.fields.is_empty() {
            fields::of(name)
        } else {
            self.fields
        };
        let keys = Keys::new(fields, self.place.message(name));
        Ok(Mapping {
            inner: self
                .inner
                .serialize_struct(name, len + fields.len() + keys.always.len())?,
            keys,
            of_value: (&[], Place::Unknown),
        })
    }
}

impl<S: SerializeSeq> SerializeSeq for Adapter<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), S::Error> {
        self.inner.serialize_element(&nested(value, self.place))
    }

    fn end(self) -> Result<S::Ok, S::Error> {
        self.inner.end()
    }
}

impl<S: SerializeMap> SerializeMap for Mapping<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), S::Error> {
        if let Some(message) = self.keys.message
            && let Ok(Value::String(name)) = serde_json::to_value(key)
        {
            self.keys.note(&name);
            self.of_value = (
                fields::within(self.keys.fields, &name),
                Place::of_field(message.field(&name)),
            );
        }
        self.inner.serialize_key(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), S::Error> {
        let (entries, place) = self.of_value;
        self.inner.serialize_value(&Complete {
            value,
            entries,
            place,
        })
    }

    fn end(mut self) -> Result<S::Ok, S::Error> {
        while let Some((name, value)) = self.keys.pop() {
            let place = Place::Named(self.keys.message, name);
            self.inner.serialize_entry(name, &Filler(value, place))?;
        }
        self.inner.end()
    }
}

impl<S: SerializeStruct> SerializeStruct for Mapping<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, name: Name, value: &T) -> Result<(), S::Error> {
        self.keys.note(name);
        self.inner
            .serialize_field(name, &nested(value, Place::Named(self.keys.message, name)))
    }

    fn end(mut self) -> Result<S::Ok, S::Error> {
        while let Some((name, value)) = self.keys.pop() {
            let place = Place::Named(self.keys.message, name);
            self.inner.serialize_field(name, &Filler(value, place))?;
        }
        self.inner.end()
    }
}

/// The value of a key that a mapping lacks.
struct Filler(Omitted, Place);

impl Serialize for Filler {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Omitted::Guard | Omitted::Null => serializer.serialize_unit(),
            Omitted::Text(text) => serializer.serialize_str(text),
            Omitted::Zero => serializer.serialize_i32(0),
            Omitted::False => serializer.serialize_bool(false),
            Omitted::True => serializer.serialize_bool(true),
            Omitted::Struct(name) => {
                let empty = Mapping {
                    inner: serializer.serialize_map(None)?,
                    keys: Keys::new(fields::of(name), self.1.message(name)),
                    of_value: (&[], Place::Unknown),
                };
                SerializeMap::end(empty)
            }
        }
    }
}

#[cfg(test)]
mod tests;
