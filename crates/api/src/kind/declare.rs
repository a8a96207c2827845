//! The macro that makes [`Kind`](crate::Kind) and [`Object`](crate::Object) of the table of kinds, with everything that has
//! one arm for each kind.

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident: $($type:ident $({ $status:ident })?)? $($schema:literal)? = $row:expr;)*) => {
        /// A kind of object.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $($(#[$doc])* $kind,)*
            /// A kind that a CustomResourceDefinition adds. Sorts after the built-in kinds.
            Custom(crate::CustomKind),
        }

        /// Any API object. Variants are boxed, so moving an `Object` is cheap.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Object {
            $($(#[doc = concat!("A `", stringify!($type), "`.")] $type(Box<$type>),)?)*
            /// An object without a Rust type: of a custom kind, or of a built-in kind that is only stored.
            Custom(Box<crate::CustomObject>),
        }

        impl Kind {
            /// Every built-in kind, in the order in which a set of manifests is created: dependencies first.
            pub const ALL: [Self; [$(Self::$kind),*].len()] = [$(Self::$kind),*];

            pub(crate) const fn row(self) -> &'static Row {
                match self {
                    $(Self::$kind => const { &$row },)*
                    Self::Custom(custom) => custom.row(),
                }
            }

            /// The position in [`Kind::ALL`]; `None` for a custom kind.
            pub const fn index(self) -> Option<usize> {
                enum Position { $($kind,)* }
                match self {
                    $(Self::$kind => Some(Position::$kind as usize),)*
                    Self::Custom(_) => None,
                }
            }

            /// The name in a document's `kind` field.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$kind => stringify!($kind),)*
                    Self::Custom(custom) => custom.name(),
                }
            }

            pub(crate) const fn stored_schema(self) -> Option<&'static str> {
                match self {
                    $($(Self::$kind => Some(include_str!(concat!("stored/", $schema))),)?)*
                    _ => None,
                }
            }
        }

        const _: () = {
            use serde::{Deserialize, de::{MapAccess, value::MapAccessDeserializer}};
            use serde_json::Value;

            use crate::{CustomObject, ObjectMeta, Resource, errors::Errors, kind::Rules, path::Path};

            crate::kind::typed!($($($type $({ $status })?,)?)*);
        };
    };
}

/// The arms of the kinds with a Rust type.
macro_rules! typed {
    ($($kind:ident $({ $status:ident })?,)*) => {
        impl Kind {
            /// True if objects of the kind have a status that is written apart from their other fields.
            pub const fn has_status(self) -> bool {
                match self {
                    $($(Self::$kind => !stringify!($status).is_empty(),)?)*
                    Self::Custom(custom) => custom.has_status(),
                    _ => self.row().has_status,
                }
            }

            /// The fields for field selectors, besides name and namespace.
            pub(crate) fn selectable_fields(self) -> Vec<&'static str> {
                match self {
                    $(Self::$kind => $kind::SELECTABLE.iter().map(|(path, _)| *path).collect(),)*
                    Self::Custom(custom) => custom.selectable_fields().to_vec(),
                    _ => self.stored_selectable_fields(),
                }
            }

            /// Derives the schema of each kind with a Rust type.
            #[cfg(test)]
            pub(crate) fn derive_schemas() -> Vec<(&'static str, schemars::Schema)> {
                vec![$((stringify!($kind), schemars::schema_for!($kind)),)*]
            }
        }

        impl Object {
            /// The object's kind.
            pub fn kind(&self) -> Kind {
                match self {
                    $(Self::$kind(_) => Kind::$kind,)*
                    Self::Custom(object) => object.kind,
                }
            }

            /// Its metadata.
            pub fn meta(&self) -> &ObjectMeta {
                match self {
                    $(Self::$kind(object) => &object.metadata,)*
                    Self::Custom(object) => &object.metadata,
                }
            }

            /// Its metadata, mutable.
            pub fn meta_mut(&mut self) -> &mut ObjectMeta {
                match self {
                    $(Self::$kind(object) => &mut object.metadata,)*
                    Self::Custom(object) => &mut object.metadata,
                }
            }

            /// Copies the status of another object of the same kind; false if the kind has no status or the kinds differ.
            pub fn copy_status(&mut self, from: &Self) -> bool {
                match (self, from) {
                    $($((Self::$kind(to), Self::$kind(from)) => {
                        to.$status.clone_from(&from.$status);
                        true
                    })?)*
                    (Self::Custom(to), Self::Custom(from)) => to.copy_status(from),
                    _ => false,
                }
            }

            /// As [`Object::copy_status`], moving the status instead.
            pub fn take_status(&mut self, from: Self) -> bool {
                match (self, from) {
                    $($((Self::$kind(to), Self::$kind(from)) => {
                        to.$status = from.$status;
                        true
                    })?)*
                    (Self::Custom(to), Self::Custom(from)) => to.copy_status(&from),
                    _ => false,
                }
            }

            /// Identity and status only: the payload of a status update. Kinds without a status stay unchanged.
            #[must_use]
            pub fn only_status(self) -> Self {
                match self {
                    $($(Self::$kind(object) => Self::from($kind {
                        metadata: object.metadata.identity(),
                        $status: object.$status,
                        ..$kind::default()
                    }),)?)*
                    Self::Custom(object) => object.only_status().into(),
                    other => other,
                }
            }

            /// The value of a [selectable](Kind::selectable_fields) field.
            pub(crate) fn selected(&self, path: &str) -> Option<std::borrow::Cow<'_, str>> {
                match self {
                    $(Self::$kind(object) => {
                        let (_, value) = $kind::SELECTABLE.iter().find(|(own, _)| *own == path)?;
                        Some(value(object))
                    })*
                    Self::Custom(object) => Some(object.text(path).into()),
                }
            }

            pub(crate) fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
                match self {
                    $(Self::$kind(object) => object.apply_defaults(warnings),)*
                    Self::Custom(_) => {}
                }
            }

            pub(crate) fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
                match self {
                    $(Self::$kind(object) => Rules::validate(&**object, root, errors),)*
                    Self::Custom(object) => object.validate(root, errors),
                }
            }

            pub(crate) fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
                match (self, old) {
                    $((Self::$kind(new), Self::$kind(old)) => new.validate_update(old, root, errors),)*
                    (Self::Custom(new), Self::Custom(old)) => new.validate_update(old, root, errors),
                    _ => {}
                }
            }

            pub(crate) fn body_from_value(kind: Kind, value: Value) -> Result<Self, serde_json::Error> {
                Ok(match kind {
                    $(Kind::$kind => Self::$kind(serde_json::from_value(value)?),)*
                    _ => CustomObject::from_body(kind, value)?.normalized().into(),
                })
            }

            // rustc lets other crates reuse an instance of a generic function only if it is never inlined, and each instance of
            // this one holds the decoders of all kinds.
            #[inline(never)]
            pub(crate) fn body_from_map<'de, A: MapAccess<'de>>(kind: Kind, rest: A) -> Result<Self, A::Error> {
                let rest = MapAccessDeserializer::new(rest);
                Ok(match kind {
                    $(Kind::$kind => Self::$kind(Deserialize::deserialize(rest)?),)*
                    _ => CustomObject::from_body(kind, rest)?.into(),
                })
            }

            pub(crate) fn body_to_value(&self) -> Result<Value, serde_json::Error> {
                match self {
                    $(Self::$kind(object) => serde_json::to_value(object),)*
                    Self::Custom(object) => serde_json::to_value(object),
                }
            }

            /// The fields besides `apiVersion` and `kind`, behind one encoder for all formats.
            #[inline(never)]
            pub(crate) fn body(&self) -> &dyn erased_serde::Serialize {
                match self {
                    $(Self::$kind(object) => &**object,)*
                    Self::Custom(object) => &**object,
                }
            }
        }

        crate::json::from_value!($($kind),*);
        crate::declare_send_sync!(Object, $($kind),*);

        $(impl Resource for $kind {
            const KIND: Kind = Kind::$kind;

            fn meta(&self) -> &ObjectMeta {
                &self.metadata
            }

            fn meta_mut(&mut self) -> &mut ObjectMeta {
                &mut self.metadata
            }

            fn into_object(self) -> Object {
                Object::$kind(Box::new(self))
            }

            fn from_object(object: &Object) -> Option<&Self> {
                match object {
                    Object::$kind(inner) => Some(inner),
                    _ => None,
                }
            }
        }

        impl From<Box<$kind>> for Object {
            fn from(object: Box<$kind>) -> Self {
                Self::$kind(object)
            }
        }

        impl From<$kind> for Object {
            fn from(object: $kind) -> Self {
                Self::$kind(Box::new(object))
            }
        })*
    };
}

pub(crate) use kinds;
pub(crate) use typed;
