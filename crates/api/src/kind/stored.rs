//! Built-in kinds that are only stored. They have a JSON schema instead of a Rust type, and their objects are
//! [`CustomObject`]s, so they add no encoders to the program.
//!
//! Admission checks names and types against the schema as for any kind. The schema may also state `default`, `minimum` and
//! `maximum`, `x-skep-microseconds` on a time, and `x-skep-columns` in the form of a definition's printer columns.

use std::sync::OnceLock;

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{
    CustomObject, CustomResourceColumnDefinition, Kind, MicroTime, Time, errors::Errors, path::Path,
};

/// A part of the schema of a stored kind.
#[derive(Clone, Copy)]
pub(crate) struct Schema {
    root: &'static Value,
    node: &'static Value,
}

impl Kind {
    /// The columns between name and age that the schema of a stored kind declares; none for other kinds.
    pub fn stored_columns(self) -> Vec<CustomResourceColumnDefinition> {
        let columns = Schema::of(self).and_then(|schema| schema.root.get("x-skep-columns"));
        let columns = columns.map(|columns| Vec::deserialize(columns).expect("printer columns"));
        columns.unwrap_or_default()
    }
}

impl Schema {
    /// `None` for kinds with a Rust type and custom kinds.
    pub(crate) fn of(kind: Kind) -> Option<Self> {
        static PARSED: [OnceLock<Value>; Kind::ALL.len()] = [const { OnceLock::new() }; Kind::ALL.len()];
        let text = kind.stored_schema()?;
        let root =
            PARSED[kind.index()?].get_or_init(|| serde_json::from_str(text).expect("the schema is JSON"));
        Some(Self { root, node: root })
    }

    /// The whole schema, with the `metadata` that all kinds have.
    pub(crate) fn with_metadata(self) -> Value {
        let mut common = CustomObject::json_schema().to_value();
        let mut schema = self.root.clone();
        for part in ["properties", "$defs"] {
            if let Value::Object(entries) = common[part].take() {
                entries
                    .into_iter()
                    .for_each(|(name, entry)| schema[part][name] = entry);
            }
        }
        schema
    }

    /// Does what decoding into a Rust type would: drops unknown fields, fills in defaults, and writes times in one form.
    pub(crate) fn normalize(self, fields: &mut Map<String, Value>) {
        let Some(properties) = self.node["properties"].as_object() else {
            return;
        };
        fields.retain(|name, _| properties.contains_key(name));
        for (name, property) in properties {
            if let Some(default) = property.get("default") {
                fields.entry(name).or_insert_with(|| default.clone());
            }
            if let Some(value) = fields.get_mut(name) {
                self.at(property).normalize_value(value);
            }
        }
    }

    fn normalize_value(self, value: &mut Value) {
        match value {
            Value::Object(fields) => self.normalize(fields),
            Value::Array(items) => {
                let item = self.at(&self.node["items"]);
                items.iter_mut().for_each(|value| item.normalize_value(value));
            }
            Value::String(text) if self.node["format"] == "date-time" => match text.parse::<Time>() {
                Ok(time) if self.node["x-skep-microseconds"] == true => *text = MicroTime(time).to_string(),
                Ok(time) => *text = time.to_string(),
                Err(_) => {}
            },
            _ => {}
        }
    }

    /// Checks the bounds of numbers.
    pub(crate) fn validate(self, fields: &Map<String, Value>, path: &Path<'_>, errors: &mut Errors) {
        for (name, value) in fields {
            self.at(&self.node["properties"][name])
                .validate_value(value, &path.field(name), errors);
        }
    }

    fn validate_value(self, value: &Value, path: &Path<'_>, errors: &mut Errors) {
        let bounds = (self.node["minimum"].as_i64(), self.node["maximum"].as_i64());
        match (value, value.as_i64(), bounds) {
            (Value::Object(fields), ..) => self.validate(fields, path, errors),
            (Value::Array(items), ..) => {
                for (index, item) in items.iter().enumerate() {
                    self.at(&self.node["items"])
                        .validate_value(item, &path.index(index), errors);
                }
            }
            (_, Some(number), (Some(min), Some(max))) if !(min..=max).contains(&number) => {
                errors.invalid(path, format!("{number} is not between {min} and {max}"));
            }
            (_, Some(number), (Some(min), None)) if number < min => {
                errors.invalid(path, format!("{number} is below {min}"));
            }
            (_, Some(number), (None, Some(max))) if number > max => {
                errors.invalid(path, format!("{number} is above {max}"));
            }
            _ => {}
        }
    }

    /// Follows a reference, if the node is one.
    fn at(self, node: &'static Value) -> Self {
        let pointer = node["$ref"]
            .as_str()
            .and_then(|reference| reference.strip_prefix('#'));
        let node = pointer
            .and_then(|pointer| self.root.pointer(pointer))
            .unwrap_or(node);
        Self { node, ..self }
    }
}
