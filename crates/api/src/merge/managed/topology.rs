//! [`Topology`]: which parts of a value are merged and owned separately, for built-in and custom kinds alike.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{
    Kind,
    merge::keys::second_key,
    schema::{self, Field, ListMerge, Shape, Struct},
};

/// Deeper values are atomic, which bounds the nesting of `managedFields`.
pub(super) const DEPTH_MAX: usize = 32;

/// The merge rules at one place of a document.
#[derive(Clone, Copy, Debug)]
pub(super) struct Topology<'a> {
    node: Node<'a>,
    depth: usize,
}

#[derive(Clone, Copy, Debug)]
enum Node<'a> {
    /// A document, with its OpenAPI schema if the kind is custom.
    Root(&'a Struct, Option<&'a Value>),
    Metadata(&'a Struct),
    Struct(&'a Struct),
    /// A struct whose field `type` indicates which of the others it has.
    Union(&'a Struct),
    Map(&'a Shape),
    Keyed(&'a Shape, &'static str),
    Set,
    /// By an OpenAPI schema, which is `null` for preserved unknown fields.
    Custom(&'a Value),
    Atomic,
    /// Identity, server-set and unknown fields: nobody owns them.
    Untracked,
}

impl<'a> Topology<'a> {
    pub(super) fn of(kind: Kind, custom: Option<&'a Value>) -> Self {
        Self {
            node: Node::Root(schema::of(kind), custom),
            depth: 0,
        }
    }

    /// True if the fields or items of the value are merged one by one.
    pub(super) fn is_granular(self, value: &Value) -> bool {
        match (self.node, value) {
            _ if self.depth >= DEPTH_MAX => false,
            (Node::Custom(schema), Value::Object(_)) => schema["x-kubernetes-map-type"] != "atomic",
            (Node::Custom(schema), Value::Array(_)) => matches!(list_type(schema), "map" | "set"),
            (Node::Keyed(..) | Node::Set, _) => value.is_array(),
            (Node::Atomic | Node::Untracked, _) => false,
            _ => value.is_object(),
        }
    }

    /// False for a `null` that means "not stated".
    pub(super) fn is_stated(self, value: &Value) -> bool {
        !value.is_null()
            || matches!(self.node, Node::Custom(schema) if schema.is_null() || schema["nullable"] == true)
    }

    /// False for the document and its metadata, which every object has.
    pub(super) fn can_be_owned(self) -> bool {
        !matches!(self.node, Node::Root(..) | Node::Metadata(_))
    }

    pub(super) fn is_union(self) -> bool {
        matches!(self.node, Node::Union(_))
    }

    /// True if unowned parts may be controllers' rather than defaults, and so must outlive the owned ones.
    pub(super) fn is_shared(self) -> bool {
        self.depth <= 1 || matches!(self.node, Node::Map(_) | Node::Keyed(..) | Node::Set)
    }

    pub(super) fn field(self, name: &str) -> Self {
        self.below(match self.node {
            Node::Root(..) if matches!(name, "apiVersion" | "kind") => Node::Untracked,
            Node::Root(owner, _) if name == "metadata" => match Node::field(owner, name) {
                Node::Struct(metadata) => Node::Metadata(metadata),
                other => other,
            },
            Node::Root(_, Some(schema)) | Node::Custom(schema) => Node::Custom(
                schema["properties"]
                    .get(name)
                    .unwrap_or(&schema["additionalProperties"]),
            ),
            Node::Metadata(_)
                if !matches!(name, "labels" | "annotations" | "finalizers" | "ownerReferences") =>
            {
                Node::Untracked
            }
            Node::Root(owner, None) | Node::Metadata(owner) | Node::Struct(owner) | Node::Union(owner) => {
                Node::field(owner, name)
            }
            Node::Map(entry) => Node::of(entry),
            Node::Keyed(..) | Node::Set | Node::Atomic | Node::Untracked => Node::Atomic,
        })
    }

    pub(super) fn item(self) -> Self {
        self.below(match self.node {
            Node::Keyed(item, _) => Node::of(item),
            Node::Custom(schema) if list_type(schema) == "map" => Node::Custom(&schema["items"]),
            _ => Node::Atomic,
        })
    }

    /// The step to an item of this list. A key that the item lacks has its default.
    pub(super) fn step(self, item: &Value) -> String {
        let stated = |name: &str| item.get(name).filter(|value| !value.is_null());
        match self.node {
            Node::Keyed(_, first) => {
                let second = second_key(first);
                let default = second.map_or_default(|(_, default)| Value::from(default));
                let second = second.map(|(name, _)| (name, stated(name).unwrap_or(&default)));
                keys_step(
                    stated(first)
                        .map(|value| (first, value))
                        .into_iter()
                        .chain(second),
                )
            }
            Node::Custom(schema) if list_type(schema) == "map" => {
                let names = schema["x-kubernetes-list-map-keys"]
                    .as_array()
                    .into_iter()
                    .flatten();
                let key = |name| {
                    Some((
                        name,
                        stated(name).or(schema["items"]["properties"][name].get("default"))?,
                    ))
                };
                keys_step(names.filter_map(Value::as_str).filter_map(key))
            }
            _ => format!("v:{item}"),
        }
    }

    /// True for a field that managers can own.
    pub(super) fn is_tracked(self, value: &Value) -> bool {
        self.is_stated(value) && !matches!(self.node, Node::Untracked)
    }

    fn below(self, node: Node<'a>) -> Self {
        Self {
            node,
            depth: self.depth + 1,
        }
    }
}

impl<'a> Node<'a> {
    fn field(owner: &'a Struct, name: &str) -> Self {
        let Some(Field { shape, markers, .. }) = owner.fields.get(name) else {
            return Self::Untracked;
        };
        match shape {
            Shape::List(item) => match markers.list {
                ListMerge::Replace => Self::Atomic,
                ListMerge::ByKey(key) => Self::Keyed(item, key),
                ListMerge::Set => Self::Set,
            },
            _ if markers.is_atomic => Self::Atomic,
            Shape::Struct(members) if markers.retains_keys => Self::Union(members),
            _ => Self::of(shape),
        }
    }

    fn of(shape: &'a Shape) -> Self {
        match shape {
            Shape::Struct(fields) if !fields.markers.is_atomic => Self::Struct(fields),
            Shape::Map(entry) => Self::Map(entry),
            _ => Self::Atomic,
        }
    }
}

pub(super) fn field_step(name: &str) -> String {
    ["f:", name].concat()
}

fn keys_step<'a>(keys: impl Iterator<Item = (&'a str, &'a Value)>) -> String {
    let mut sorted = BTreeMap::new();
    sorted.extend(keys);
    let mut step = Vec::with_capacity(48);
    step.extend(b"k:");
    serde_json::to_writer(&mut step, &sorted).expect("values are JSON");
    String::from_utf8(step).expect("JSON is UTF-8")
}

fn list_type(schema: &Value) -> &str {
    schema["x-kubernetes-list-type"].as_str().unwrap_or_default()
}
