//! Built-in kinds that are only stored. They have a JSON schema instead of a Rust type, and their objects are
//! [`CustomObject`]s, so they add no encoders to the program.
//!
//! Admission checks names and types against the schema as for any kind. The schema may refer to the Rust types of [`Borrowed`].
//! `kinds/stored/extend.py` adds the fields of a new version of Kubernetes.
//!
//! | keyword | on | meaning |
//! |---|---|---|
//! | `default`, `required`, `enum`, `minimum`, `maximum`, `maxLength`, `maxItems` | | as in JSON Schema |
//! | `nullable` | a field | a zero value is stored, as in a pointer of Go; elsewhere it counts as not set |
//! | `format` | a string | a syntax of [`problem`] |
//! | `x-skep-microseconds` | a time | its precision |
//! | `x-skep-default-if` | a field | the values of other fields that its default needs |
//! | `x-skep-immutable` | a field | it may not change |
//! | `x-skep-unique` | a list | the field in which its items differ; empty for the whole item |
//! | `x-skep-one-of`, `x-skep-any-of` | a type | fields of which exactly one, or at least one, is set |
//! | `x-skep-selectable` | the kind | the paths for field selectors |
//! | `x-skep-columns` | the kind | as the printer columns of a definition |

use std::sync::OnceLock;

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{
    CustomResourceColumnDefinition, Kind, LabelSelector, MicroTime, Quantity, Time, errors::Errors, names,
    path::Path, schema::derived, validate,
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

    pub(crate) fn stored_selectable_fields(self) -> Vec<&'static str> {
        let schema = Schema::of(self).into_iter();
        schema
            .flat_map(|schema| schema.words("x-skep-selectable"))
            .collect()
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

    /// The schema under this key of a file with several.
    pub(crate) fn part(root: &'static Value, key: &str) -> Self {
        Self {
            root,
            node: &root[key],
        }
    }

    /// The whole schema, with the `metadata` that all kinds have.
    pub(crate) fn with_metadata(self) -> Value {
        let mut schema = self.root.clone();
        for mut common in [derived::CUSTOM, derived::BORROWED].map(derived::load) {
            for part in ["properties", "$defs"] {
                if let Value::Object(entries) = common[part].take() {
                    entries
                        .into_iter()
                        .for_each(|(name, entry)| schema[part][name] = entry);
                }
            }
        }
        schema
    }

    /// Does what decoding into a type of Go would: drops unknown fields and zero values, fills in defaults, and writes times
    /// and quantities in one form.
    pub(crate) fn normalize(self, fields: &mut Map<String, Value>) {
        let Some(properties) = self.node["properties"].as_object() else {
            if let Some(entry) = self.node.get("additionalProperties") {
                fields
                    .values_mut()
                    .for_each(|value| self.at(entry).normalize_value(value));
            }
            return;
        };
        fields.retain(|name, value| {
            let is_kept = |property: &Value| {
                property["nullable"] == true
                    || property.get("$ref").is_some()
                    || property["format"] == "quantity"
                    || !is_zero(value)
            };
            properties.get(name).is_some_and(is_kept)
        });
        for (name, property) in properties {
            let mut needed = property["x-skep-default-if"].as_object().into_iter().flatten();
            if let Some(default) = property.get("default")
                && needed.all(|(other, value)| fields.get(other) == Some(value))
            {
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
            _ if self.node["format"] == "quantity" => {
                if let Ok(amount) = Quantity::deserialize(&*value) {
                    *value = amount.to_string().into();
                }
            }
            _ => {}
        }
    }

    /// Checks normalized fields.
    pub(crate) fn validate(self, fields: &Map<String, Value>, path: &Path<'_>, errors: &mut Errors) {
        for name in self.words("required").filter(|name| !fields.contains_key(*name)) {
            errors.required(&path.field(name), "is missing");
        }
        let [one_of, mut any_of] = ["x-skep-one-of", "x-skep-any-of"]
            .map(|keyword| Vec::from_iter(self.words(keyword).map(|name| (name, fields.contains_key(name)))));
        if any_of.iter().any(|(_, is_set)| *is_set) {
            any_of.clear();
        }
        for alternatives in [one_of, any_of].iter().filter(|all| !all.is_empty()) {
            validate::meta::exactly_one(alternatives, path, errors);
        }
        for (name, value) in fields {
            let node = self.node["properties"].get(name);
            self.at(node.unwrap_or(&self.node["additionalProperties"]))
                .validate_value(value, &path.field(name), errors);
        }
    }

    fn validate_value(self, value: &Value, path: &Path<'_>, errors: &mut Errors) {
        let bound = |keyword: &str| self.node[keyword].as_i64();
        let length_max = |keyword: &str| {
            bound(keyword)
                .and_then(|max| usize::try_from(max).ok())
                .unwrap_or(usize::MAX)
        };
        match value {
            Value::Object(_) if self.node["$ref"] == "#/$defs/LabelSelector" => {
                validate::selector::check(
                    &LabelSelector::deserialize(value).unwrap_or_default(),
                    path,
                    errors,
                );
            }
            Value::Object(fields) => self.validate(fields, path, errors),
            Value::Array(items) => {
                validate::meta::at_most(items.len(), length_max("maxItems"), path, errors);
                if let Some(key) = self.node["x-skep-unique"].as_str() {
                    validate::meta::distinct(
                        items,
                        |item| item.get(key).unwrap_or(item).to_string(),
                        path,
                        errors,
                    );
                }
                for (index, item) in items.iter().enumerate() {
                    self.at(&self.node["items"])
                        .validate_value(item, &path.index(index), errors);
                }
            }
            Value::String(text) => {
                let format = self.node["format"].as_str().unwrap_or_default();
                errors.about(
                    path,
                    text,
                    names::too_long(text, length_max("maxLength")).or_else(|| problem(format, text)),
                );
            }
            Value::Number(number) => {
                let min = bound("minimum").unwrap_or(i64::MIN);
                let max = bound("maximum").unwrap_or(i64::MAX);
                match number.as_i64() {
                    Some(number) if max == i64::MAX && number < min => {
                        errors.invalid(path, format!("{number} is below {min}"));
                    }
                    Some(number) => validate::meta::between(number, min, max, path, errors),
                    None => {}
                }
            }
            Value::Bool(_) | Value::Null => {}
        }
    }

    /// Reports the immutable fields that differ.
    pub(crate) fn validate_update(
        self,
        old: &Map<String, Value>,
        new: &Map<String, Value>,
        path: &Path<'_>,
        errors: &mut Errors,
    ) {
        for (name, property) in self.node["properties"].as_object().into_iter().flatten() {
            match (old.get(name), new.get(name)) {
                (old, new) if property["x-skep-immutable"] == true => {
                    validate::meta::same(&old, &new, &path.field(name), errors);
                }
                (Some(Value::Object(old)), Some(Value::Object(new))) => {
                    self.at(property)
                        .validate_update(old, new, &path.field(name), errors);
                }
                _ => {}
            }
        }
    }

    fn words(self, keyword: &str) -> impl Iterator<Item = &'static str> + use<> {
        self.node[keyword]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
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

/// True for the values that Go cannot distinguish from a field that is not set.
pub(crate) fn is_zero(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Number(number) => number.as_i64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
    }
}

/// Why the text does not have the format.
fn problem(format: &str, text: &str) -> Option<String> {
    match format {
        "dns-label" => names::dns_label(text),
        "dns-subdomain" => names::dns_subdomain(text),
        "qualified-name" => names::qualified_name(text),
        "csi-driver" => names::csi_driver(text),
        "provisioner" => names::qualified_name(&text.to_ascii_lowercase()),
        "cidr" => names::cidr(text),
        "quantity" => text.starts_with('-').then(|| "is below 0".to_owned()),
        "iscsi-name" => {
            let fits = ["iqn.", "eui.", "naa."]
                .iter()
                .any(|prefix| text.starts_with(prefix));
            (!fits).then(|| "must begin with `iqn.`, `eui.` or `naa.`".to_owned())
        }
        _ => None,
    }
}
