//! [`Val`]: a value of CEL. The mappings of a document are read in place.

use std::{borrow::Cow, net::IpAddr, rc::Rc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Map, Value};
use skep_api::{Cidr, Quantity};

use crate::{Access, Result, duration::duration, url::Url};

/// The spellings of characters that an identifier cannot have.
const ESCAPES: [(&str, &str); 4] = [
    ("__dot__", "."),
    ("__dash__", "-"),
    ("__slash__", "/"),
    ("__underscores__", "__"),
];

#[derive(Clone, Debug)]
pub(crate) enum Val<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    Text(Cow<'a, str>),
    Bytes(Rc<[u8]>),
    /// True for a list whose order does not count in comparisons.
    List(Rc<Vec<Val<'a>>>, bool),
    Map(Rc<Vec<(Val<'a>, Val<'a>)>>),
    /// A mapping of a document, with its schema or `null`.
    Object(&'a Map<String, Value>, &'a Value),
    Time(Timestamp),
    Duration(SignedDuration),
    Optional(Option<Rc<Val<'a>>>),
    Type(&'static str),
    Quantity(Quantity),
    Ip(IpAddr),
    Cidr(Cidr),
    Url(Rc<Url>),
    /// Without build metadata, which does not count in comparisons.
    Semver(Rc<semver::Version>),
    /// A syntax of names, such as `dns1123Label`.
    Format(Rc<str>),
    /// A question to the authorizer, while it is put together.
    Access(Rc<Access>),
    /// The authorizer's answer and its reason.
    Decision(bool, Rc<str>),
    /// The named expressions of a policy.
    Variables,
}

impl<'a> Val<'a> {
    /// The schema tells times, durations and bytes from strings, and doubles from integers.
    pub(crate) fn of(value: &'a Value, schema: &'a Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(flag) => Self::Bool(*flag),
            Value::Number(number) => match number.as_i64() {
                Some(whole) if schema["type"] != "number" => Self::Int(whole),
                _ => Self::Double(number.as_f64().unwrap_or_default()),
            },
            Value::String(text) => Self::formatted(text, schema["format"].as_str().unwrap_or_default())
                .unwrap_or(Self::Text(text.into())),
            Value::Array(items) => {
                let is_unordered = matches!(schema["x-kubernetes-list-type"].as_str(), Some("set" | "map"));
                let items = items.iter().map(|item| Self::of(item, &schema["items"]));
                Self::List(Rc::new(items.collect()), is_unordered)
            }
            Value::Object(fields) => Self::Object(fields, schema),
        }
    }

    fn formatted(text: &str, format: &str) -> Option<Self> {
        Some(match format {
            "date-time" => Self::Time(text.parse().ok()?),
            "date" => Self::Time(format!("{text}T00:00:00Z").parse().ok()?),
            "duration" => Self::Duration(duration(text).ok()?),
            "byte" => Self::Bytes(STANDARD.decode(text).ok()?.into()),
            _ => return None,
        })
    }

    pub(crate) fn text(text: impl Into<String>) -> Self {
        Self::Text(Cow::Owned(text.into()))
    }

    pub(crate) fn list(items: impl IntoIterator<Item = Self>) -> Self {
        Self::List(Rc::new(items.into_iter().collect()), false)
    }

    pub(crate) fn optional(value: Option<Self>) -> Self {
        Self::Optional(value.map(Rc::new))
    }

    pub(crate) fn count(count: usize) -> Self {
        Self::Int(i64::try_from(count).unwrap_or(i64::MAX))
    }

    pub(crate) fn as_bool(&self) -> Result<bool> {
        match self {
            Self::Bool(flag) => Ok(*flag),
            other => Err(format!(
                "no such overload: {} in place of a bool",
                other.type_name()
            )),
        }
    }

    /// The keys and values of a map or object; `None` for other values.
    pub(crate) fn entries(&self) -> Option<Rc<Vec<(Self, Self)>>> {
        match self {
            Self::Map(entries) => Some(entries.clone()),
            Self::Object(fields, schema) => {
                let entries = fields
                    .iter()
                    .map(|(name, field)| (Self::Text(name.into()), Self::of(field, schema_of(schema, name))));
                Some(Rc::new(entries.collect()))
            }
            _ => None,
        }
    }

    /// The cost of making or reading the value itself, without the values in it.
    pub(crate) fn weight(&self) -> usize {
        match self {
            Self::Text(text) => text.len() / 10,
            Self::Bytes(bytes) => bytes.len() / 10,
            Self::List(items, _) => items.len(),
            Self::Map(entries) => entries.len(),
            Self::Url(url) => url.bytes() / 10,
            Self::Semver(version) => version.pre.len() / 10,
            _ => 0,
        }
    }

    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null_type",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Uint(_) => "uint",
            Self::Double(_) => "double",
            Self::Text(_) => "string",
            Self::Bytes(_) => "bytes",
            Self::List(..) => "list",
            Self::Map(_) | Self::Object(..) | Self::Variables => "map",
            Self::Time(_) => "timestamp",
            Self::Duration(_) => "duration",
            Self::Optional(_) => "optional_type",
            Self::Type(_) => "type",
            Self::Quantity(_) => "quantity",
            Self::Ip(_) => "ip",
            Self::Cidr(_) => "cidr",
            Self::Url(_) => "url",
            Self::Semver(_) => "semver",
            Self::Format(_) => "format",
            Self::Access(_) => "authorizer",
            Self::Decision(..) => "decision",
        }
    }
}

/// The field of an object. One that the schema names and that is `null` counts as not set.
pub(crate) fn field<'a>(fields: &'a Map<String, Value>, schema: &'a Value, name: &str) -> Option<Val<'a>> {
    let (name, value) = fields
        .get_key_value(name)
        .or_else(|| fields.get_key_value(&unescaped(name)?))?;
    let is_unset = value.is_null() && schema["properties"].get(name).is_some();
    (!is_unset).then(|| Val::of(value, schema_of(schema, name)))
}

pub(crate) fn schema_of<'a>(schema: &'a Value, field: &str) -> &'a Value {
    schema["properties"]
        .get(field)
        .unwrap_or(&schema["additionalProperties"])
}

/// The name of the field that an identifier with escapes stands for.
pub(crate) fn unescaped(name: &str) -> Option<String> {
    let escaped = ESCAPES
        .iter()
        .fold(name.to_owned(), |name, (from, to)| name.replace(from, to));
    // A keyword, as in `__namespace__`.
    let keyword = || Some(name.strip_prefix("__")?.strip_suffix("__")?.to_owned());
    Some(escaped).filter(|escaped| escaped != name).or_else(keyword)
}
