//! [`Value`]: the data that templates work on. Text is bytes, as in Go, so that binary secrets pass unchanged.

use std::collections::BTreeMap;

use serde_json::{Number, Value as Json};

/// The cost of a value beside its bytes, and of a step that has no value.
pub(super) const BASE_COST: usize = 64;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Value {
    Nil,
    Bool(bool),
    Number(Number),
    Text(Vec<u8>),
    List(Vec<Self>),
    Map(BTreeMap<String, Self>),
}

impl Value {
    pub(super) fn text(text: impl Into<Vec<u8>>) -> Self {
        Self::Text(text.into())
    }

    pub(super) fn is_true(&self) -> bool {
        match self {
            Self::Nil => false,
            Self::Bool(value) => *value,
            Self::Number(number) => number.as_f64() != Some(0.0),
            Self::Text(text) => !text.is_empty(),
            Self::List(items) => !items.is_empty(),
            Self::Map(entries) => !entries.is_empty(),
        }
    }

    /// `None` where Go would print `<no value>` or its own notation, which nobody wants in a Secret.
    pub(super) fn printed(&self) -> Option<Vec<u8>> {
        match self {
            Self::Bool(value) => Some(value.to_string().into()),
            Self::Number(number) => Some(number.to_string().into()),
            Self::Text(text) => Some(text.clone()),
            Self::Nil | Self::List(_) | Self::Map(_) => None,
        }
    }

    /// About its size in memory; `None` if it is nested more deeply than `depth`.
    pub(super) fn cost(&self, depth: usize) -> Option<usize> {
        let depth = depth.checked_sub(1)?;
        let content: Option<usize> = match self {
            Self::Text(text) => Some(text.len()),
            Self::List(items) => items.iter().map(|item| item.cost(depth)).sum(),
            Self::Map(entries) => entries
                .iter()
                .map(|(key, item)| Some(key.len() + item.cost(depth)?))
                .sum(),
            _ => Some(0),
        };
        Some(BASE_COST + content?)
    }

    pub(super) fn to_json(&self) -> Json {
        match self {
            Self::Nil => Json::Null,
            Self::Bool(value) => Json::Bool(*value),
            Self::Number(number) => Json::Number(number.clone()),
            Self::Text(text) => String::from_utf8_lossy(text).into(),
            Self::List(items) => items.iter().map(Self::to_json).collect(),
            Self::Map(entries) => Json::Object(
                entries
                    .iter()
                    .map(|(key, item)| (key.clone(), item.to_json()))
                    .collect(),
            ),
        }
    }
}

impl From<Json> for Value {
    fn from(json: Json) -> Self {
        match json {
            Json::Null => Self::Nil,
            Json::Bool(value) => Self::Bool(value),
            Json::Number(number) => Self::Number(number),
            Json::String(text) => Self::text(text),
            Json::Array(items) => Self::List(items.into_iter().map(Self::from).collect()),
            Json::Object(entries) => Self::Map(
                entries
                    .into_iter()
                    .map(|(key, item)| (key, item.into()))
                    .collect(),
            ),
        }
    }
}
