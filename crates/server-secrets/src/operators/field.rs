//! [`Field`]: reads a document that no schema has checked. Every error begins with the path of the field.

use std::fmt::Display;

use serde_json::Value;
use skep_api::CustomObject;

/// Each item of a list or a map may cost a request, a template or an RSA decryption.
const ITEMS_MAX: usize = 256;

/// A value with its path. A missing field is null, and reads as empty.
#[derive(Clone)]
pub(super) struct Field<'a> {
    path: String,
    pub value: &'a Value,
}

impl<'a> Field<'a> {
    pub(super) fn spec(object: &'a CustomObject) -> Self {
        Self {
            path: "spec".to_owned(),
            value: object.field("spec").unwrap_or(&Value::Null),
        }
    }

    pub(super) fn get(&self, name: &str) -> Self {
        Self {
            path: format!("{}.{name}", self.path),
            value: &self.value[name],
        }
    }

    pub(super) fn error(&self, problem: impl Display) -> String {
        format!("{}: {problem}", self.path)
    }

    pub(super) fn is_set(&self) -> bool {
        !self.value.is_null()
    }

    /// Refuses fields other than the `known` ones, which spaces separate. Empty ones pass: the operators write those themselves.
    pub(super) fn only(self, known: &str) -> Result<Self, String> {
        for (name, field) in self.entries()? {
            if !is_empty(field.value) && !known.split(' ').any(|one| one == name) {
                return Err(field.error(format_args!(
                    "is not implemented by skep, which knows {}",
                    known.replace(' ', ", ")
                )));
            }
        }
        Ok(self)
    }

    pub(super) fn text(&self) -> Result<&'a str, String> {
        Ok(self
            .typed(Value::as_str, "text: put it in quotes")?
            .unwrap_or_default())
    }

    pub(super) fn required(&self) -> Result<&'a str, String> {
        Some(self.text()?)
            .filter(|text| !text.is_empty())
            .ok_or_else(|| self.error("is missing"))
    }

    /// One of the `known` texts, of which the first is the default.
    pub(super) fn choice(&self, known: &[&'static str]) -> Result<&'static str, String> {
        let text = self.text()?;
        let found = known.iter().copied().find(|one| text.is_empty() || *one == text);
        found.ok_or_else(|| {
            self.error(format_args!(
                "`{text:.40}` is not implemented by skep, which knows {}",
                known.join(", ")
            ))
        })
    }

    pub(super) fn flag(&self) -> Result<bool, String> {
        Ok(self.typed(Value::as_bool, "true or false")?.unwrap_or_default())
    }

    pub(super) fn count(&self) -> Result<Option<usize>, String> {
        self.typed(
            |value| u16::try_from(value.as_u64()?).ok().map(usize::from),
            "a number from 0 to 65535",
        )
    }

    /// Parses each item of a list.
    pub(super) fn each<T>(&self, parse: impl FnMut(Self) -> Result<T, String>) -> Result<Vec<T>, String> {
        let items = self
            .typed(Value::as_array, "a list")?
            .into_iter()
            .flatten()
            .enumerate();
        let fields = items.map(|(index, value)| Self {
            path: format!("{}[{index}]", self.path),
            value,
        });
        self.bounded(fields)?.into_iter().map(parse).collect()
    }

    pub(super) fn entries(&self) -> Result<Vec<(&'a str, Self)>, String> {
        let entries = self.typed(Value::as_object, "a mapping")?.into_iter().flatten();
        self.bounded(entries.map(|(name, _)| (name.as_str(), self.get(name))))
    }

    pub(super) fn regex(&self) -> Result<regex_lite::Regex, String> {
        let built = regex_lite::RegexBuilder::new(self.required()?)
            .size_limit(8 << 10)
            .build();
        built.map_err(|error| self.error(format_args!("is not a usable regular expression: {error}")))
    }

    fn typed<T>(&self, read: impl Fn(&'a Value) -> Option<T>, expected: &str) -> Result<Option<T>, String> {
        match read(self.value) {
            None if self.is_set() => Err(self.error(format_args!("must be {expected}"))),
            value => Ok(value),
        }
    }

    fn bounded<T>(&self, items: impl Iterator<Item = T>) -> Result<Vec<T>, String> {
        let items = Vec::from_iter(items.take(ITEMS_MAX + 1));
        if items.len() > ITEMS_MAX {
            return Err(self.error(format_args!(
                "has more than {ITEMS_MAX} entries: split the object"
            )));
        }
        Ok(items)
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        _ => false,
    }
}
