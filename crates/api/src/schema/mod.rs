//! The schema of each kind, derived from the Rust types and compiled once.

mod compile;
pub(crate) mod derived;
#[cfg(test)]
mod generate;
mod markers;
mod structural;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use serde_json::{Map, Value};

pub(crate) use self::markers::{ListMerge, Markers};
pub use self::structural::structural;
use crate::{Kind, kind::stored};

/// The type of a value.
#[derive(Clone, Debug)]
pub(crate) enum Shape {
    Struct(Arc<Struct>),
    /// A mapping from arbitrary keys to values of one type.
    Map(Box<Shape>),
    List(Box<Shape>),
    Text,
    /// A timestamp in RFC 3339.
    Time,
    Quantity,
    /// A whole number within these bounds.
    Integer(i64, i64),
    /// Any number, also with a fraction.
    Number,
    Boolean,
    IntOrString,
    /// A mapping of any JSON.
    Any,
    /// One of several strings.
    Choice(Arc<Vec<Choice>>),
}

/// A mapping with named fields.
#[derive(Debug)]
pub(crate) struct Struct {
    /// Name of the Rust type, which is Kubernetes' name for it.
    pub(crate) name: String,
    pub(crate) description: String,
    pub(crate) fields: BTreeMap<String, Field>,
    pub(crate) markers: Markers,
}

/// A field of a mapping.
#[derive(Clone, Debug)]
pub(crate) struct Field {
    pub(crate) description: String,
    pub(crate) shape: Shape,
    pub(crate) markers: Markers,
}

/// A value of an enumeration.
#[derive(Debug)]
pub(crate) struct Choice {
    pub(crate) value: String,
    pub(crate) description: String,
}

/// The schema of a kind's documents, without `apiVersion` and `kind`. That of a custom kind has only `metadata`.
pub(crate) fn of(kind: Kind) -> &'static Struct {
    static BUILT_IN: [OnceLock<Arc<Struct>>; Kind::ALL.len()] = [const { OnceLock::new() }; Kind::ALL.len()];
    static CUSTOM: OnceLock<Arc<Struct>> = OnceLock::new();
    let compiled = kind.index().map_or(&CUSTOM, |index| &BUILT_IN[index]);
    compiled.get_or_init(|| compile::compile(&json_schema(kind)))
}

/// The JSON schema of a kind's documents, without `apiVersion` and `kind`.
pub fn json_schema(kind: Kind) -> Value {
    match stored::Schema::of(kind) {
        Some(written) => written.with_metadata(),
        None if kind.is_custom() => derived::load(derived::CUSTOM),
        None => derived::load(kind.as_str()),
    }
}

/// Copies the times, amounts and choices of a document into its masked twin, which could not be read without them.
pub fn unmask_typed(kind: Kind, masked: &mut Value, plain: &Value) {
    of(kind).unmask(masked, plain);
}

impl Shape {
    fn unmask(&self, masked: &mut Value, plain: &Value) {
        match (self, masked) {
            (Self::Struct(shape), masked) => shape.unmask(masked, plain),
            (Self::Map(shape), Value::Object(entries)) => {
                entries
                    .iter_mut()
                    .for_each(|(key, entry)| shape.unmask(entry, &plain[key]));
            }
            (Self::List(shape), Value::Array(items)) => {
                items
                    .iter_mut()
                    .enumerate()
                    .for_each(|(index, item)| shape.unmask(item, &plain[index]));
            }
            (Self::Time | Self::Quantity, masked) => masked.clone_from(plain),
            (Self::Choice(choices), masked) if choices.iter().any(|choice| *plain == choice.value) => {
                masked.clone_from(plain);
            }
            _ => {}
        }
    }

    /// The meaning of `null` as an entry of a mapping or list, or `None` if it has none. Kubernetes reads `key:` as the
    /// empty text, and an amount as 0.
    pub(crate) fn nothing(&self) -> Option<Value> {
        match self {
            Self::Text => Some("".into()),
            Self::Quantity => Some("0".into()),
            _ => None,
        }
    }

    /// Replaces `null` entries by their meaning, at any depth.
    pub(crate) fn fill(&self, value: &mut Value) {
        match (self, value) {
            (Self::Struct(shape), Value::Object(fields)) => shape.fill(fields),
            (Self::Map(shape), Value::Object(entries)) => {
                entries.values_mut().for_each(|entry| shape.fill_entry(entry));
            }
            (Self::List(shape), Value::Array(items)) => {
                items.iter_mut().for_each(|item| shape.fill_entry(item));
            }
            _ => {}
        }
    }

    fn fill_entry(&self, entry: &mut Value) {
        match self.nothing() {
            Some(nothing) if entry.is_null() => *entry = nothing,
            _ => self.fill(entry),
        }
    }

    /// The mapping inside nested lists, if any: where a field path continues.
    pub(crate) fn inner_struct(&self) -> Option<&Arc<Struct>> {
        match self {
            Self::Struct(fields) => Some(fields),
            Self::List(item) | Self::Map(item) => item.inner_struct(),
            _ => None,
        }
    }
}

impl Struct {
    fn unmask(&self, masked: &mut Value, plain: &Value) {
        for (name, value) in masked.as_object_mut().into_iter().flatten() {
            if let Some(field) = self.fields.get(name) {
                field.shape.unmask(value, &plain[name]);
            }
        }
    }

    /// As [`Shape::fill`]. Fields that are `null` stay so: they are not set.
    pub(crate) fn fill(&self, fields: &mut Map<String, Value>) {
        for (name, value) in fields {
            if let Some(field) = self.fields.get(name) {
                field.shape.fill(value);
            }
        }
    }

    /// Alternative names of fields, with the name that each stands for.
    pub(crate) fn aliases(&self) -> &'static [(&'static str, &'static str)] {
        match self.name.as_str() {
            "Probe" => &[
                ("initialDelay", "initialDelaySeconds"),
                ("period", "periodSeconds"),
            ],
            _ => &[],
        }
    }
}

/// The name of a type as `skep explain` prints it, such as `map[string]string`.
pub(crate) fn type_name(shape: &Shape) -> String {
    match shape {
        Shape::Struct(fields) => fields.name.clone(),
        Shape::Map(value) => format!("map[string]{}", type_name(value)),
        Shape::List(item) => format!("[]{}", type_name(item)),
        Shape::Text | Shape::Choice(_) => "string".to_owned(),
        Shape::Time => "Time".to_owned(),
        Shape::Quantity => "Quantity".to_owned(),
        Shape::Integer(..) => "integer".to_owned(),
        Shape::Number => "number".to_owned(),
        Shape::Any => "Object".to_owned(),
        Shape::Boolean => "boolean".to_owned(),
        Shape::IntOrString => "IntOrString".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deployment_has_its_fields() {
        let spec = of(Kind::Deployment).fields["spec"].shape.inner_struct().unwrap();
        assert_eq!(spec.name, "DeploymentSpec");
        assert!(
            matches!(spec.fields["replicas"].shape, Shape::Integer(min, _) if min == i64::from(i32::MIN))
        );
        let pod = spec.fields["template"].shape.inner_struct().unwrap().fields["spec"]
            .shape
            .inner_struct()
            .unwrap();
        let container = pod.fields["containers"].shape.inner_struct().unwrap();
        assert!(
            matches!(&container.fields["imagePullPolicy"].shape, Shape::Choice(words) if words.len() == 3)
        );
        let port = container.fields["ports"].shape.inner_struct().unwrap();
        assert!(matches!(&port.fields["protocol"].shape, Shape::Choice(words) if words[0].value == "TCP"));
        let probe = container.fields["livenessProbe"].shape.inner_struct().unwrap();
        let http = probe.fields["httpGet"].shape.inner_struct().unwrap();
        assert!(matches!(http.fields["port"].shape, Shape::IntOrString));
        assert!(
            probe
                .aliases()
                .iter()
                .all(|(_, name)| probe.fields.contains_key(*name))
        );
    }

    #[test]
    fn everything_in_every_kind_is_described() {
        fn check(fields: &Struct) {
            assert!(!fields.description.is_empty(), "{}", fields.name);
            for (name, field) in &fields.fields {
                assert!(!field.description.is_empty(), "{}.{name}", fields.name);
                if let Some(inner) = field.shape.inner_struct() {
                    check(inner);
                }
            }
        }
        // The fields of this group are generated, and have no effect to describe.
        let described = Kind::ALL
            .into_iter()
            .filter(|kind| kind.group() != "resource.k8s.io");
        described.for_each(|kind| check(of(kind)));
    }
}
