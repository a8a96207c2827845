//! Hides a site's values in messages. They are kept in Secrets, but Helm and the server quote them in errors that any reader sees.

use std::cmp::Reverse;

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;
use skep_api::yaml;

/// Shorter values are left: they turn up in any sentence.
const LENGTH_MIN: usize = 4;

/// The spellings of the values, the longest first.
#[derive(Clone, Default)]
pub struct Redactor(Vec<String>);

impl Redactor {
    /// Takes files of values, patches or variables, also damaged ones.
    pub fn of<'a>(files: impl IntoIterator<Item = &'a String>) -> Self {
        let mut redactor = Self::default();
        for text in files {
            match yaml::documents(text) {
                Ok(documents) if documents.iter().all(Value::is_object) => documents
                    .into_iter()
                    .for_each(|document| redactor.add_document(document)),
                _ => text.lines().for_each(|line| redactor.add_line(line)),
            }
        }
        redactor.0.sort_by_key(|value| Reverse(value.len()));
        redactor
    }

    /// Also hides these values, each as a whole.
    pub fn with_values(&self, values: &[String]) -> Self {
        let mut redactor = self.clone();
        values.iter().for_each(|value| redactor.add(value));
        redactor.0.sort_by_key(|value| Reverse(value.len()));
        redactor
    }

    /// Also hides the values of the other.
    pub fn merge(&mut self, other: Self) {
        self.0.extend(other.0);
        self.0.sort_by_key(|value| Reverse(value.len()));
    }

    /// Also hides the parts of each value, for the messages of a parser that splits at punctuation, as that of Compose's `ports`.
    pub fn with_parts(&self) -> Self {
        let parts = self
            .0
            .iter()
            .flat_map(|value| value.split(|letter: char| !letter.is_alphanumeric()));
        let mut redactor = self.clone();
        redactor.merge(Self(Vec::from_iter(
            parts.filter(|part| part.len() >= LENGTH_MIN).map(str::to_owned),
        )));
        redactor
    }

    /// Replaces each value by `***`.
    pub fn redact(&self, message: &str) -> String {
        self.0
            .iter()
            .fold(message.to_owned(), |text, value| text.replace(value, "***"))
    }

    fn add_document(&mut self, mut document: Value) {
        // A message has to name the target of a patch.
        if document["kind"].is_string() {
            for pointer in ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"] {
                document.pointer_mut(pointer).map(Value::take);
            }
        }
        let mut pending = vec![document];
        while let Some(value) = pending.pop() {
            match value {
                Value::Object(fields) => pending.extend(fields.into_values()),
                Value::Array(items) => pending.extend(items),
                Value::String(text) => self.add(&text),
                Value::Number(number) => self.add(&number.to_string()),
                Value::Null | Value::Bool(_) => {}
            }
        }
    }

    fn add_line(&mut self, line: &str) {
        let value = line.split_once([':', '=']).map_or(line, |(_, value)| value);
        self.add(
            value
                .split(" #")
                .next()
                .unwrap_or_default()
                .trim()
                .trim_matches(['"', '\'']),
        );
    }

    fn add(&mut self, value: &str) {
        if value.len() < LENGTH_MIN {
            return;
        }
        self.0.push(BASE64_STANDARD.encode(value));
        for line in value
            .lines()
            .map(str::trim)
            .filter(|line| line.len() >= LENGTH_MIN)
        {
            let escaped = line.replace('\\', "\\\\");
            for quoted in [
                line.to_owned(),
                escaped.replace('"', "\\\""),
                escaped.replace('\'', "\\'"),
            ] {
                self.0.push(Vec::from_iter(quoted.split_whitespace()).join(" "));
                self.0.push(quoted);
            }
        }
    }
}

impl std::fmt::Debug for Redactor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Redactor").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_hidden_however_they_are_written_or_quoted() {
        for (file, message, expected) in [
            (
                "db: {password: Till-4711, replicas: 3}",
                "'Till-4711' is not 3",
                "'***' is not 3",
            ),
            ("pins: [471100]", "471100 or NDcxMTAw", "*** or ***"),
            (
                "key: |\n  first  line\n  it's two\n",
                r"first line\nit\'s two",
                r"***\n***",
            ),
            ("A=1\r\nKEY=\"hush hush\"\r\n", "port hush hush", "port ***"),
            ("password: 'unclosed", "near unclosed", "near ***"),
            (
                "{kind: Secret, metadata: {name: keys}, data: {a: hush}}",
                "Secret keys: hush",
                "Secret keys: ***",
            ),
        ] {
            assert_eq!(Redactor::of([&file.to_owned()]).redact(message), expected);
        }
    }
}
