//! Reads the JSON objects of configurations and selections, with the path of the field in each error.

use std::{fmt::Display, ops::RangeInclusive, str::FromStr};

use serde_json::Value;

const TEXT_BYTES_MAX: usize = 32 << 10;
const ITEMS_MAX: usize = 256;

/// A value and its path. A missing field reads as null.
#[derive(Clone)]
pub(super) struct Field<'a> {
    value: &'a Value,
    path: String,
}

pub(super) fn document(text: &str) -> Result<Value, String> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(format!("is longer than {TEXT_BYTES_MAX} bytes"));
    }
    serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| format!("is not JSON: {error}"))
}

impl<'a> Field<'a> {
    pub(super) fn root(value: &'a Value) -> Self {
        Self {
            value,
            path: String::new(),
        }
    }

    pub(super) fn get(&self, name: &str) -> Self {
        let dot = if self.path.is_empty() { "" } else { "." };
        Self {
            value: &self.value[name],
            path: format!("{}{dot}{}", self.path, name.escape_debug()),
        }
    }

    /// False also for the empty values that Go's programs write for fields which they do not set.
    pub(super) fn is_set(&self) -> bool {
        let is_empty = self.value.as_object().is_some_and(serde_json::Map::is_empty);
        !(self.value.is_null()
            || is_empty
            || *self.value == ""
            || *self.value == 0
            || self.value.as_bool() == Some(false))
    }

    pub(super) fn fault(&self, problem: impl Display) -> String {
        format!("{}: {problem}", self.path)
    }

    /// Empty if the field is missing.
    pub(super) fn text(&self) -> Result<&'a str, String> {
        match self.value {
            Value::Null => Ok(""),
            value => value.as_str().ok_or_else(|| self.fault("write a text in quotes")),
        }
    }

    pub(super) fn required<T: FromStr<Err: Display>>(&self) -> Result<T, String> {
        self.text()?.parse().map_err(|error| self.fault(error))
    }

    pub(super) fn optional<T: FromStr<Err: Display>>(&self) -> Result<Option<T>, String> {
        self.is_set().then(|| self.required()).transpose()
    }

    pub(super) fn number(&self, range: RangeInclusive<u16>) -> Result<u16, String> {
        let number = self.value.as_u64().and_then(|number| u16::try_from(number).ok());
        let (least, most) = range.into_inner();
        number
            .filter(|number| (least..=most).contains(number))
            .ok_or_else(|| self.fault(format!("write a number from {least} to {most}")))
    }

    /// The name of an interface, or nothing.
    pub(super) fn interface(&self) -> Result<String, String> {
        let name = self.text()?;
        let is_plain = name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if !is_plain || name.len() > 15 || name.starts_with('.') || matches!(name, "all" | "default") {
            return Err(
                self.fault("write the name of an interface: up to 15 letters, digits, `.`, `_` and `-`")
            );
        }
        Ok(name.to_owned())
    }

    pub(super) fn items(&self) -> Result<Vec<Self>, String> {
        let item = |(index, value)| Self {
            value,
            path: format!("{}[{index}]", self.path),
        };
        match self.value {
            Value::Null => Ok(Vec::new()),
            Value::Array(items) if items.len() <= ITEMS_MAX => {
                Ok(items.iter().enumerate().map(item).collect())
            }
            _ => Err(self.fault(format!("write a list of at most {ITEMS_MAX} items"))),
        }
    }

    pub(super) fn list<T: FromStr<Err: Display>>(&self) -> Result<Vec<T>, String> {
        self.items()?.iter().map(Self::required).collect()
    }

    /// A warning for each field that is set, and is not among these words.
    pub(super) fn unknown(&self, known: &str) -> Vec<String> {
        let names = self.value.as_object().into_iter().flat_map(serde_json::Map::keys);
        let others = names.filter(|name| known.split(' ').all(|word| word != name.as_str()));
        others
            .map(|name| self.get(name))
            .filter(Self::is_set)
            .map(|field| field.fault("has no effect in skep"))
            .collect()
    }
}
