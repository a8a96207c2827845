//! Decodes MessagePack as `rmp_serde` writes it with named fields.
//!
//! `rmp_serde`'s own decoder compiles every kind of token into the decoder of every type, which made it the largest part of
//! the program. Here each type gets only the token that it asks for: docs/develop/tuning.md#one-encoder

use std::fmt::Display;

use rmp::Marker;
use serde::{
    Deserialize, Deserializer,
    de::{self, DeserializeSeed, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess, Visitor},
    forward_to_deserialize_any,
};

/// The deepest nesting of lists and maps; decoding recurses.
const DEPTH_MAX: u32 = 1024;

pub(crate) fn from_slice<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T> {
    T::deserialize(&mut Decoder {
        rest: bytes,
        depth: 0,
    })
}

/// Why bytes are not the MessagePack of the expected type.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(Box<str>);

impl de::Error for DecodeError {
    #[cold]
    fn custom<T: Display>(message: T) -> Self {
        Self(message.to_string().into())
    }
}

type Result<T> = std::result::Result<T, DecodeError>;

struct Decoder<'de> {
    rest: &'de [u8],
    depth: u32,
}

/// A scalar, or the start of a list or map with its length.
enum Token<'de> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
    Text(&'de str),
    Bytes(&'de [u8]),
    List(usize),
    Map(usize),
}

/// The remaining items of a list, or entries of a map.
struct Items<'a, 'de> {
    decoder: &'a mut Decoder<'de>,
    left: usize,
}

/// An enum's variant: its name alone, or a map from its name to its content.
struct Variant<'a, 'de> {
    decoder: &'a mut Decoder<'de>,
    has_content: bool,
}

#[cold]
fn expected(what: &str) -> DecodeError {
    DecodeError::custom(format_args!("expected {what}"))
}

impl<'de> Decoder<'de> {
    fn take(&mut self, len: usize) -> Result<&'de [u8]> {
        self.rest.split_off(..len).ok_or_else(|| expected("more bytes"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(self.take(N)?.try_into().expect("N bytes were taken"))
    }

    /// A big-endian length of `N` bytes, at most 4.
    fn len<const N: usize>(&mut self) -> Result<usize> {
        let bytes = self.array::<N>()?.into_iter();
        Ok(bytes.fold(0, |len, byte| len << 8 | usize::from(byte)))
    }

    fn token(&mut self) -> Result<Token<'de>> {
        let text = |decoder: &mut Self, len| match str::from_utf8(decoder.take(len)?) {
            Ok(text) => Ok(Token::Text(text)),
            Err(_) => Err(expected("UTF-8")),
        };
        let bytes = |decoder: &mut Self, len| decoder.take(len).map(Token::Bytes);
        let [marker] = self.array()?;
        Ok(match Marker::from_u8(marker) {
            Marker::Null => Token::Nil,
            Marker::True => Token::Bool(true),
            Marker::False => Token::Bool(false),
            Marker::FixPos(number) => Token::Unsigned(number.into()),
            Marker::U8 => Token::Unsigned(u8::from_be_bytes(self.array()?).into()),
            Marker::U16 => Token::Unsigned(u16::from_be_bytes(self.array()?).into()),
            Marker::U32 => Token::Unsigned(u32::from_be_bytes(self.array()?).into()),
            Marker::U64 => Token::Unsigned(u64::from_be_bytes(self.array()?)),
            Marker::FixNeg(number) => Token::Signed(number.into()),
            Marker::I8 => Token::Signed(i8::from_be_bytes(self.array()?).into()),
            Marker::I16 => Token::Signed(i16::from_be_bytes(self.array()?).into()),
            Marker::I32 => Token::Signed(i32::from_be_bytes(self.array()?).into()),
            Marker::I64 => Token::Signed(i64::from_be_bytes(self.array()?)),
            Marker::F32 => Token::Float(f32::from_be_bytes(self.array()?).into()),
            Marker::F64 => Token::Float(f64::from_be_bytes(self.array()?)),
            Marker::FixStr(len) => text(self, len.into())?,
            Marker::Str8 => self.len::<1>().and_then(|len| text(self, len))?,
            Marker::Str16 => self.len::<2>().and_then(|len| text(self, len))?,
            Marker::Str32 => self.len::<4>().and_then(|len| text(self, len))?,
            Marker::Bin8 => self.len::<1>().and_then(|len| bytes(self, len))?,
            Marker::Bin16 => self.len::<2>().and_then(|len| bytes(self, len))?,
            Marker::Bin32 => self.len::<4>().and_then(|len| bytes(self, len))?,
            Marker::FixArray(len) => Token::List(len.into()),
            Marker::Array16 => Token::List(self.len::<2>()?),
            Marker::Array32 => Token::List(self.len::<4>()?),
            Marker::FixMap(len) => Token::Map(len.into()),
            Marker::Map16 => Token::Map(self.len::<2>()?),
            Marker::Map32 => Token::Map(self.len::<4>()?),
            _ => return Err(expected("a value without extensions")),
        })
    }

    fn text(&mut self) -> Result<&'de str> {
        match self.token()? {
            Token::Text(text) => Ok(text),
            _ => Err(expected("a string")),
        }
    }

    fn list(&mut self) -> Result<Items<'_, 'de>> {
        match self.token()? {
            Token::List(len) => self.open(len),
            _ => Err(expected("a list")),
        }
    }

    fn map(&mut self) -> Result<Items<'_, 'de>> {
        match self.token()? {
            Token::Map(len) => self.open(len),
            _ => Err(expected("a map")),
        }
    }

    fn open(&mut self, left: usize) -> Result<Items<'_, 'de>> {
        if self.depth == DEPTH_MAX {
            return Err(expected("less nesting"));
        }
        self.depth += 1;
        Ok(Items { decoder: self, left })
    }

    /// Consumes the next byte if it is this marker.
    fn eat(&mut self, marker: Marker) -> bool {
        let rest = self.rest.strip_prefix(&[marker.to_u8()]);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }
}

impl<'de> Items<'_, 'de> {
    fn visit_seq<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value> {
        let value = visitor.visit_seq(&mut self)?;
        self.close()?;
        Ok(value)
    }

    fn visit_map<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value> {
        let value = visitor.visit_map(&mut self)?;
        self.close()?;
        Ok(value)
    }

    fn close(self) -> Result<()> {
        self.decoder.depth -= 1;
        match self.left {
            0 => Ok(()),
            _ => Err(expected("fewer items")),
        }
    }

    fn next<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        if self.left == 0 {
            return Ok(None);
        }
        self.left -= 1;
        seed.deserialize(&mut *self.decoder).map(Some)
    }

    /// Each item takes a byte at least, so a damaged length reserves no more than the input could fill.
    fn hint(&self) -> usize {
        self.left.min(self.decoder.rest.len())
    }
}

/// Methods that differ only in their names and in arguments that MessagePack does not need.
macro_rules! alike {
    ($($method:ident($($unused:ty),*)),* => |$decoder:ident, $visitor:ident| $body:expr) => {
        $(fn $method<V: Visitor<'de>>(self, $(_: $unused,)* $visitor: V) -> Result<V::Value> {
            let $decoder = self;
            $body
        })*
    };
}

type Name = &'static str;
type Names = &'static [Name];

impl<'de> Deserializer<'de> for &mut Decoder<'de> {
    type Error = DecodeError;

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Nil => visitor.visit_unit(),
            Token::Bool(value) => visitor.visit_bool(value),
            Token::Unsigned(number) => visitor.visit_u64(number),
            Token::Signed(number) => visitor.visit_i64(number),
            Token::Float(number) => visitor.visit_f64(number),
            Token::Text(text) => visitor.visit_borrowed_str(text),
            Token::Bytes(bytes) => visitor.visit_borrowed_bytes(bytes),
            Token::List(len) => self.open(len)?.visit_seq(visitor),
            Token::Map(len) => self.open(len)?.visit_map(visitor),
        }
    }

    forward_to_deserialize_any!(bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 bytes byte_buf unit ignored_any);

    alike!(deserialize_char(), deserialize_str(), deserialize_string(), deserialize_identifier()
        => |decoder, visitor| visitor.visit_borrowed_str(decoder.text()?));
    alike!(deserialize_seq(), deserialize_tuple(usize), deserialize_tuple_struct(Name, usize)
        => |decoder, visitor| decoder.list()?.visit_seq(visitor));
    alike!(deserialize_map(), deserialize_struct(Name, Names)
        => |decoder, visitor| decoder.map()?.visit_map(visitor));

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.eat(Marker::Null) {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Result<V::Value> {
        self.list()?.close()?;
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: Name, _: Names, visitor: V) -> Result<V::Value> {
        let has_content = self.eat(Marker::FixMap(1));
        let items = self.open(0)?;
        let value = visitor.visit_enum(Variant {
            decoder: &mut *items.decoder,
            has_content,
        })?;
        items.close()?;
        Ok(value)
    }
}

impl<'de> SeqAccess<'de> for Items<'_, 'de> {
    type Error = DecodeError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        self.next(seed)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.hint())
    }
}

impl<'de> MapAccess<'de> for Items<'_, 'de> {
    type Error = DecodeError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        self.next(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        seed.deserialize(&mut *self.decoder)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.hint())
    }
}

impl<'de> EnumAccess<'de> for Variant<'_, 'de> {
    type Error = DecodeError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        Ok((seed.deserialize(&mut *self.decoder)?, self))
    }
}

impl<'a, 'de> Variant<'a, 'de> {
    fn content(self) -> Result<&'a mut Decoder<'de>> {
        if self.has_content {
            Ok(self.decoder)
        } else {
            Err(expected("a variant with content"))
        }
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, 'de> {
    type Error = DecodeError;

    fn unit_variant(self) -> Result<()> {
        if self.has_content {
            Err(expected("a variant without content"))
        } else {
            Ok(())
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        seed.deserialize(self.content()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.content()?.list()?.visit_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, _: Names, visitor: V) -> Result<V::Value> {
        self.content()?.map()?.visit_map(visitor)
    }
}

#[cfg(test)]
mod tests;
