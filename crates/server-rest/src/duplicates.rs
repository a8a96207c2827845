//! Documents with a key that appears twice in one mapping: the last value counts, and `fieldValidation` decides the rest.

use std::fmt;

use serde::{
    Deserialize, Deserializer,
    de::{self, MapAccess, SeqAccess, Visitor},
};
use serde_json::{Map, Number, Value};

/// The most duplicates of a document that are reported.
const REPORTED_MAX: usize = 100;

/// The path of a duplicate is cut here: all duplicates below a key repeat that key.
const PATH_CHARS_MAX: usize = 1024;

/// A value with its duplicate keys.
pub(crate) struct Scanned {
    pub value: Value,
    pub duplicates: Vec<Duplicate>,
}

pub(crate) struct Duplicate {
    pub key: String,
    /// With a dot before each name, such as `.spec.ports[0].name`.
    path: String,
}

/// In Kubernetes' words, which clients look for.
impl fmt::Display for Duplicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "duplicate field {:?}",
            self.path.strip_prefix('.').unwrap_or(&self.path)
        )
    }
}

impl Scanned {
    pub(crate) fn plain(value: impl Into<Value>) -> Self {
        Self {
            value: value.into(),
            duplicates: Vec::new(),
        }
    }

    /// The value; its duplicates move to those of its parent, in which it lies at `location`.
    fn within(self, location: fmt::Arguments<'_>, all: &mut Vec<Duplicate>) -> Value {
        for mut duplicate in self.duplicates.into_iter().take(REPORTED_MAX - all.len()) {
            let path = format!("{location}{}", duplicate.path);
            duplicate.path = format!("{path:.PATH_CHARS_MAX$}");
            all.push(duplicate);
        }
        self.value
    }
}

impl<'de> Deserialize<'de> for Scanned {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Scanner)
    }
}

struct Scanner;

impl<'de> Visitor<'de> for Scanner {
    type Value = Scanned;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a document")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Scanned, E> {
        Ok(Scanned::plain(value))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Scanned, E> {
        Ok(Scanned::plain(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Scanned, E> {
        Ok(Scanned::plain(number))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Scanned, E> {
        let finite = Number::from_f64(number).map(Scanned::plain);
        finite.ok_or_else(|| E::custom("a number must be finite"))
    }

    fn visit_str<E>(self, text: &str) -> Result<Scanned, E> {
        Ok(Scanned::plain(text))
    }

    fn visit_none<E>(self) -> Result<Scanned, E> {
        Ok(Scanned::plain(()))
    }

    fn visit_unit<E>(self) -> Result<Scanned, E> {
        Ok(Scanned::plain(()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Scanned, A::Error> {
        let mut list = Vec::new();
        let mut duplicates = Vec::new();
        while let Some(item) = items.next_element::<Scanned>()? {
            let index = list.len();
            list.push(item.within(format_args!("[{index}]"), &mut duplicates));
        }
        Ok(Scanned {
            value: Value::Array(list),
            duplicates,
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Scanned, A::Error> {
        let mut map = Map::new();
        let mut duplicates = Vec::new();
        while let Some((key, value)) = entries.next_entry::<String, Scanned>()? {
            if duplicates.len() < REPORTED_MAX && map.contains_key(&key) {
                duplicates.push(Duplicate {
                    key: key.clone(),
                    path: format!(".{key}"),
                });
            }
            let value = value.within(format_args!(".{key:.PATH_CHARS_MAX$}"), &mut duplicates);
            map.insert(key, value);
        }
        Ok(Scanned {
            value: Value::Object(map),
            duplicates,
        })
    }
}
