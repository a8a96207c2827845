//! [`Type`]: the static type of an expression, and the types that a schema declares.

use std::{fmt, ptr, rc::Rc, sync::LazyLock};

use serde_json::{Value, json};

use crate::value::unescaped;

/// Types that are nested deeper count as `dyn`, which bounds all recursion over types.
const DEPTH_MAX: usize = 16;

/// The types that cannot be null.
const PRIMITIVES: [&str; 6] = ["bool", "bytes", "double", "int", "string", "uint"];

#[derive(Clone, Debug, Default)]
pub(crate) enum Type<'a> {
    /// Known only at run time.
    Dyn,
    /// Not decided yet, as that of the items of `[]`.
    #[default]
    Open,
    /// A type without parameters, by its name in `signatures.txt`.
    Named(&'static str),
    List(Rc<Self>),
    Map(Rc<Self>, Rc<Self>),
    Optional(Rc<Self>),
    /// A mapping with the fields of this schema.
    Object(&'a Value),
    /// An object that also has `apiVersion`, `kind` and `metadata`.
    Resource(&'a Value),
}

impl<'a> Type<'a> {
    pub(crate) const BOOL: Self = Self::Named("bool");
    pub(crate) const INT: Self = Self::Named("int");
    pub(crate) const STRING: Self = Self::Named("string");

    /// The type of the values of a schema.
    pub(crate) fn of(schema: &'a Value) -> Self {
        let entries = &schema["additionalProperties"];
        match schema["type"].as_str().unwrap_or_default() {
            _ if schema["x-kubernetes-int-or-string"] == true => Self::Dyn,
            "array" => Self::list(Self::of(&schema["items"])),
            "object" if entries.is_object() => Self::map(Self::STRING, Self::of(entries)),
            "object" if schema["x-kubernetes-embedded-resource"] == true => Self::Resource(schema),
            "object" if *entries != true => Self::Object(schema),
            "boolean" => Self::BOOL,
            "integer" => Self::INT,
            "number" => Self::Named("double"),
            "string" => Self::Named(match schema["format"].as_str() {
                Some("byte") => "bytes",
                Some("duration") => "duration",
                Some("date" | "date-time") => "timestamp",
                _ => "string",
            }),
            _ => Self::Dyn,
        }
    }

    pub(crate) fn list(item: Self) -> Self {
        Self::List(item.nested())
    }

    pub(crate) fn map(key: Self, value: Self) -> Self {
        let key = if key.depth() == 0 { key } else { Self::Dyn };
        Self::Map(Rc::new(key), value.nested())
    }

    pub(crate) fn optional(inner: Self) -> Self {
        Self::Optional(inner.nested())
    }

    pub(super) fn is(&self, name: &str) -> bool {
        matches!(self, Self::Named(own) if *own == name)
    }

    pub(super) fn is_unknown(&self) -> bool {
        matches!(self, Self::Dyn | Self::Open)
    }

    /// The more general of two types; `None` if no value has both.
    pub(crate) fn unify(&self, other: &Self) -> Option<Self> {
        Some(match (self, other) {
            (Self::Open, known) | (known, Self::Open) => known.clone(),
            (Self::Dyn, _) | (_, Self::Dyn) => Self::Dyn,
            (Self::Named(one), Self::Named(other)) if one == other => self.clone(),
            (Self::Named("null"), known) | (known, Self::Named("null")) if known.is_nullable() => Self::Dyn,
            (Self::List(one), Self::List(other)) => Self::list(one.unify(other)?),
            (Self::Optional(one), Self::Optional(other)) => Self::optional(one.unify(other)?),
            (Self::Map(key, value), Self::Map(other_key, other_value)) => {
                Self::map(key.unify(other_key)?, value.unify(other_value)?)
            }
            (Self::Object(one) | Self::Resource(one), Self::Object(other) | Self::Resource(other)) => {
                if ptr::eq(*one, *other) {
                    self.clone()
                } else {
                    Self::Dyn
                }
            }
            _ => return None,
        })
    }

    /// A type that covers both.
    pub(super) fn join(&self, other: &Self) -> Self {
        self.unify(other).unwrap_or(Self::Dyn)
    }

    /// The type of `VALUE.name`.
    pub(super) fn field(&self, name: &str) -> Result<Self, String> {
        static METADATA: LazyLock<Value> = LazyLock::new(
            || json!({ "properties": { "name": { "type": "string" }, "generateName": { "type": "string" } } }),
        );
        Ok(match (self, name) {
            (Self::Dyn | Self::Open | Self::Named("Object" | "JSONPatch"), _) => Self::Dyn,
            (Self::Named("authorizer"), "requestResource") => Self::Named("resource_check"),
            (Self::Map(_, value), _) => Self::clone(value),
            (Self::Optional(inner), _) => Self::optional(inner.field(name)?),
            (Self::Resource(_), "apiVersion" | "kind") => Self::STRING,
            (Self::Resource(schema), "metadata") if !declares_names(&schema["properties"][name]) => {
                Self::Object(&METADATA)
            }
            (Self::Object(schema) | Self::Resource(schema), _) => {
                Self::of(property(schema, name).ok_or_else(|| undefined(schema, name))?)
            }
            _ => {
                return Err(format!(
                    "type '{self}' does not support field selection: it has no '{name}'"
                ));
            }
        })
    }

    /// The type as a policy's `variables` hand it on: Kubernetes keeps only primitives, lists and maps.
    pub(super) fn erased(&self) -> Self {
        match self {
            Self::List(item) => Self::list(item.erased()),
            Self::Map(key, value) => Self::map(key.erased(), value.erased()),
            _ if self.is_nullable() => Self::Dyn,
            _ => self.clone(),
        }
    }

    fn is_nullable(&self) -> bool {
        match self {
            Self::Named(name) => !PRIMITIVES.contains(name),
            Self::List(_) | Self::Map(..) => false,
            _ => true,
        }
    }

    fn nested(self) -> Rc<Self> {
        Rc::new(if self.depth() < DEPTH_MAX { self } else { Self::Dyn })
    }

    fn depth(&self) -> usize {
        match self {
            Self::List(inner) | Self::Map(_, inner) | Self::Optional(inner) => 1 + inner.depth(),
            _ => 0,
        }
    }
}

impl fmt::Display for Type<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dyn | Self::Open => f.write_str("dyn"),
            Self::Named(name) => f.write_str(name),
            Self::List(item) => write!(f, "list({item})"),
            Self::Map(key, value) => write!(f, "map({key}, {value})"),
            Self::Optional(inner) => write!(f, "optional_type({inner})"),
            Self::Object(_) | Self::Resource(_) => f.write_str("object"),
        }
    }
}

/// The schema of a field, whose name may be escaped.
pub(super) fn property<'a>(schema: &'a Value, name: &str) -> Option<&'a Value> {
    let all = &schema["properties"];
    all.get(name).or_else(|| all.get(unescaped(name)?))
}

fn declares_names(metadata: &Value) -> bool {
    property(metadata, "name")
        .and(property(metadata, "generateName"))
        .is_some()
}

fn undefined(schema: &Value, name: &str) -> String {
    let known = schema["properties"].as_object().into_iter().flatten();
    match skep_api::closest(name, known.map(|(name, _)| name.as_str())) {
        Some(near) => format!("undefined field '{name}'; did you mean `{near}`?"),
        None => format!("undefined field '{name}'"),
    }
}
