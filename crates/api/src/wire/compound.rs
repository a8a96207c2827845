//! Serializes lists and mappings to protobuf.

use serde::ser::{self, Serialize};

use super::{
    StructError,
    framing::{WriteResult, begin, end},
    name::Name,
    write::{ENTRY, Variant, Writer, begin_entry, begin_value},
};

/// Protobuf key of a list's item.
const ITEM: u8 = 0x0a;

/// Left out of typed objects, though not of JSON values: it can double their size, and gRPC clients get it only on request.
const MANAGED_FIELDS: &str = "managedFields";

/// Serializes a list.
pub(super) struct Items<'a> {
    pub(super) out: &'a mut Vec<u8>,
    pub(super) begun: usize,
    pub(super) variant: Option<Variant>,
}

impl Items<'_> {
    fn item<T: Serialize + ?Sized>(&mut self, value: &T) -> WriteResult {
        self.out.push(ITEM);
        let begun = begin(self.out);
        value.serialize(Writer {
            out: self.out,
            top: false,
        })?;
        end(self.out, begun);
        Ok(())
    }

    fn finish(self) {
        end(self.out, self.begun);
        if let Some(variant) = self.variant {
            variant.end(self.out);
        }
    }
}

/// Serializes the fields of a mapping.
pub(super) struct Fields<'a> {
    pub(super) out: &'a mut Vec<u8>,
    /// Start of the mapping's length prefix, unless the mapping is the document itself.
    pub(super) end: Option<usize>,
    /// Start of the current entry.
    pub(super) entry: usize,
    pub(super) variant: Option<Variant>,
}

impl Fields<'_> {
    fn field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> WriteResult {
        self.entry = begin_entry(self.out, name);
        self.value(value)
    }

    fn value<T: Serialize + ?Sized>(&mut self, value: &T) -> WriteResult {
        let begun = begin_value(self.out);
        value.serialize(Writer {
            out: self.out,
            top: false,
        })?;
        end(self.out, begun);
        end(self.out, self.entry);
        Ok(())
    }

    fn finish(self) {
        if let Some(begun) = self.end {
            end(self.out, begun);
        }
        if let Some(variant) = self.variant {
            variant.end(self.out);
        }
    }
}

macro_rules! items {
    ($($name:ident $method:ident),*) => {
        $(impl ser::$name for Items<'_> {
            type Ok = ();
            type Error = StructError;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> WriteResult {
                self.item(value)
            }

            fn end(self) -> WriteResult {
                self.finish();
                Ok(())
            }
        })*
    };
}

items!(
    SerializeSeq serialize_element, SerializeTuple serialize_element,
    SerializeTupleStruct serialize_field, SerializeTupleVariant serialize_field
);

macro_rules! fields {
    ($($name:ident),*) => {
        $(impl ser::$name for Fields<'_> {
            type Ok = ();
            type Error = StructError;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, key: &'static str, value: &T) -> WriteResult {
                if key == MANAGED_FIELDS {
                    return Ok(());
                }
                self.field(key, value)
            }

            fn end(self) -> WriteResult {
                self.finish();
                Ok(())
            }
        })*
    };
}

fields!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for Fields<'_> {
    type Ok = ();
    type Error = StructError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> WriteResult {
        self.out.push(ENTRY);
        self.entry = begin(self.out);
        key.serialize(Name(self.out))
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> WriteResult {
        self.value(value)
    }

    fn end(self) -> WriteResult {
        self.finish();
        Ok(())
    }
}
