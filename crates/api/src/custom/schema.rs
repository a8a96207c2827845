//! [`Schema`]: reads the OpenAPI v3 schema of a definition in place. Operators' schemas take megabytes, so there is no
//! compiled copy.

use std::sync::Arc;

use serde_json::Value;

use crate::schema::{Choice, Field, Markers, Shape, Struct};

/// A node of a schema.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schema<'a> {
    node: &'a Value,
    is_root: bool,
}

impl<'a> Schema<'a> {
    pub(crate) fn root(node: &'a Value) -> Self {
        Self { node, is_root: true }
    }

    fn inner(node: &'a Value) -> Self {
        Self { node, is_root: false }
    }

    pub(crate) fn node(self) -> &'a Value {
        self.node
    }

    pub(crate) fn get(self, keyword: &str) -> Option<&'a Value> {
        self.node.get(keyword).filter(|value| !value.is_null())
    }

    /// Empty if the keyword is not set.
    pub(crate) fn text(self, keyword: &str) -> &'a str {
        self.node[keyword].as_str().unwrap_or_default()
    }

    pub(crate) fn flag(self, keyword: &str) -> bool {
        self.node[keyword].as_bool().unwrap_or_default()
    }

    pub(crate) fn list(self, keyword: &str) -> &'a [Value] {
        self.node[keyword].as_array().map_or_default(Vec::as_slice)
    }

    pub(crate) fn words(self, keyword: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.list(keyword).iter().filter_map(Value::as_str)
    }

    /// The schema under `items`, `additionalProperties` or `not`.
    pub(crate) fn child(self, keyword: &str) -> Option<Self> {
        self.get(keyword).filter(|node| node.is_object()).map(Self::inner)
    }

    /// The schemas under `allOf`, `anyOf` or `oneOf`.
    pub(crate) fn children(self, keyword: &str) -> impl Iterator<Item = Self> + use<'a> {
        self.list(keyword).iter().map(Self::inner)
    }

    pub(crate) fn properties(self) -> impl Iterator<Item = (&'a str, Self)> {
        let properties = self.node["properties"].as_object().into_iter().flatten();
        properties.map(|(name, node)| (name.as_str(), Self::inner(node)))
    }

    /// The schema of a field of an object or an entry of a map.
    pub(crate) fn field(self, name: &str) -> Option<Self> {
        let named = self.node["properties"].get(name).map(Self::inner);
        named.or_else(|| self.child("additionalProperties"))
    }

    /// True for the fields that every API object has, regardless of the schema.
    pub(crate) fn is_implicit(self, name: &str) -> bool {
        matches!(name, "apiVersion" | "kind" | "metadata") && (self.is_root || self.is_embedded_resource())
    }

    pub(crate) fn is_embedded_resource(self) -> bool {
        self.flag("x-kubernetes-embedded-resource")
    }

    pub(crate) fn is_int_or_string(self) -> bool {
        self.flag("x-kubernetes-int-or-string")
    }

    pub(crate) fn preserves_unknown_fields(self) -> bool {
        self.flag("x-kubernetes-preserve-unknown-fields") || self.flag("additionalProperties")
    }

    /// The fields as `skep explain` lists them.
    pub(crate) fn to_struct(self) -> Struct {
        let field = |schema: Self| Field {
            markers: Markers::default(),
            description: schema.text("description").to_owned(),
            shape: schema.to_shape(),
        };
        let own = self
            .properties()
            .filter(|(name, _)| !(self.is_root && self.is_implicit(name)));
        Struct {
            markers: Markers::default(),
            name: "Object".to_owned(),
            description: self.text("description").to_owned(),
            fields: own
                .map(|(name, schema)| (name.to_owned(), field(schema)))
                .collect(),
        }
    }

    fn to_shape(self) -> Shape {
        let choice = |word: &str| Choice {
            value: word.to_owned(),
            description: String::new(),
        };
        match self.text("type") {
            _ if self.is_int_or_string() => Shape::IntOrString,
            "string" if self.list("enum").is_empty() => Shape::Text,
            "string" => Shape::Choice(Arc::new(self.words("enum").map(choice).collect())),
            "integer" => Shape::Integer(i64::MIN, i64::MAX),
            "number" => Shape::Number,
            "boolean" => Shape::Boolean,
            "array" => Shape::List(Box::new(self.child("items").map_or(Shape::Any, Self::to_shape))),
            _ if self.get("properties").is_some() => Shape::Struct(Arc::new(self.to_struct())),
            _ => self
                .child("additionalProperties")
                .map_or(Shape::Any, |entry| Shape::Map(Box::new(entry.to_shape()))),
        }
    }
}
