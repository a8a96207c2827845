//! A YAML tree whose values know their locations. Accessors are total: a missing key reads as null.

use std::{collections::BTreeMap, ops::Index, sync::LazyLock, time::Duration};

use serde_json::Value as Json;

use crate::{Location, units};

/// A value. Its location is that of its key, if it has one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    pub(crate) at: Location,
    pub(crate) value: Value,
    pub(crate) tag: Option<Tag>,
    /// Compose's interpretation of a text, if that differs: the number of an unquoted `1.10`, or a path that is not in normal form.
    pub(crate) reading: Option<Box<Json>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) enum Value {
    #[default]
    Null,
    Bool(bool),
    Number(u32),
    Text(String),
    List(Vec<Node>),
    Map(BTreeMap<String, Node>),
}

/// How a value is merged with that of an earlier file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tag {
    /// `!reset`: the key is removed.
    Reset,
    /// `!override`: the value is replaced.
    Override,
}

static MISSING: LazyLock<Node> = LazyLock::new(Node::default);

impl Node {
    pub(crate) fn new(at: &Location, value: Value) -> Self {
        Self {
            at: at.clone(),
            value,
            tag: None,
            reading: None,
        }
    }

    pub(crate) fn is_set(&self) -> bool {
        !matches!(self.value, Value::Null)
    }

    /// This node if it is set, else the other.
    pub(crate) fn or<'a>(&'a self, other: &'a Self) -> &'a Self {
        if self.is_set() { self } else { other }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The text; empty for other values.
    pub(crate) fn str(&self) -> &str {
        self.text().unwrap_or_default()
    }

    pub(crate) fn filled(&self) -> Option<&str> {
        self.text().filter(|text| !text.is_empty())
    }

    /// Any scalar as text.
    pub(crate) fn scalar(&self) -> Option<String> {
        match &self.value {
            Value::Text(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            Value::Bool(flag) => Some(flag.to_string()),
            _ => None,
        }
    }

    pub(crate) fn is_true(&self) -> bool {
        matches!(self.value, Value::Bool(true))
    }

    pub(crate) fn is_false(&self) -> bool {
        matches!(self.value, Value::Bool(false))
    }

    pub(crate) fn number(&self) -> Option<u32> {
        match self.value {
            Value::Number(number) => Some(number),
            _ => None,
        }
    }

    /// A duration in seconds, rounded up.
    pub(crate) fn seconds(&self) -> Option<u64> {
        let duration: Duration = units::duration(self.text()?).ok()?;
        Some(duration.as_secs() + u64::from(duration.subsec_nanos() > 0))
    }

    pub(crate) fn items(&self) -> &[Self] {
        match &self.value {
            Value::List(items) => items,
            _ => &[],
        }
    }

    pub(crate) fn items_mut(&mut self) -> &mut [Self] {
        match &mut self.value {
            Value::List(items) => items,
            _ => &mut [],
        }
    }

    pub(crate) fn texts(&self) -> Vec<&str> {
        self.items().iter().map(Self::str).collect()
    }

    pub(crate) fn map(&self) -> Option<&BTreeMap<String, Self>> {
        match &self.value {
            Value::Map(map) => Some(map),
            _ => None,
        }
    }

    pub(crate) fn map_mut(&mut self) -> Option<&mut BTreeMap<String, Self>> {
        match &mut self.value {
            Value::Map(map) => Some(map),
            _ => None,
        }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        self.map()
            .into_iter()
            .flatten()
            .map(|(key, node)| (key.as_str(), node))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        self.entries().map(|(key, _)| key)
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        self.map()?.get(key)
    }

    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut Self> {
        self.map_mut()?.get_mut(key)
    }

    /// Removes a key; null if it is missing.
    pub(crate) fn take(&mut self, key: &str) -> Self {
        self.map_mut().and_then(|map| map.remove(key)).unwrap_or_default()
    }

    /// Sets a key. A value that is no mapping becomes one.
    pub(crate) fn insert(&mut self, key: &str, node: Self) {
        match self.map_mut() {
            Some(map) => drop(map.insert(key.to_owned(), node)),
            None => self.value = Value::Map(BTreeMap::from([(key.to_owned(), node)])),
        }
    }

    /// The approximate memory of a copy, in bytes.
    pub(crate) fn weight(&self) -> usize {
        let items = self.items().iter().map(Self::weight);
        let entries = self
            .entries()
            .map(|(key, node)| size_of::<Self>() + key.len() + node.weight());
        size_of::<Self>() + self.str().len() + items.chain(entries).sum::<usize>()
    }

    /// The levels of nesting.
    pub(crate) fn height(&self) -> usize {
        let children = self.items().iter().chain(self.entries().map(|(_, node)| node));
        1 + children.map(Self::height).max().unwrap_or(0)
    }

    /// The tree as a Compose document: `$` is escaped again.
    pub(crate) fn to_json(&self) -> Json {
        match &self.value {
            Value::Null => Json::Null,
            Value::Bool(flag) => (*flag).into(),
            Value::Number(number) => (*number).into(),
            Value::Text(text) => self.reading.as_deref().cloned().unwrap_or_else(|| escaped(text)),
            Value::List(items) => items.iter().map(Self::to_json).collect(),
            Value::Map(_) => self.entries().map(|(key, node)| (key, node.to_json())).collect(),
        }
    }
}

/// A text in a Compose document.
pub(crate) fn escaped(text: &str) -> Json {
    text.replace('$', "$$").into()
}

impl Index<&str> for Node {
    type Output = Self;

    fn index(&self, key: &str) -> &Self {
        self.get(key).unwrap_or(&MISSING)
    }
}

impl Value {
    /// A JSON value whose parts are all at one location; null fields are left out.
    pub(crate) fn of_json(at: &Location, json: Json) -> Self {
        let node = |json| Node::new(at, Self::of_json(at, json));
        match json {
            Json::Null => Self::Null,
            Json::Bool(flag) => Self::Bool(flag),
            Json::Number(number) => Self::Text(number.to_string()),
            Json::String(text) => Self::Text(text),
            Json::Array(items) => Self::List(items.into_iter().map(node).collect()),
            Json::Object(fields) => {
                let set = fields.into_iter().filter(|(_, json)| !json.is_null());
                Self::Map(set.map(|(key, json)| (key, node(json))).collect())
            }
        }
    }
}
