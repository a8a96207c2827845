//! Prints values by their shapes, as Compose does: paths are absolute, units uniform, and zeros and empty values left out.

use serde_json::{Value as Json, json};

use super::schema::{self, Fields, Shape};
use crate::{
    files,
    node::{self, Node},
    units,
};

pub(super) struct Printer<'a> {
    /// Absolute, or empty to keep paths relative.
    pub(super) directory: &'a str,
    /// Whether `x-` keys are printed below the top level too.
    pub(super) extensions: bool,
}

impl Printer<'_> {
    pub(super) fn file(&self, root: &Node) -> Json {
        let mut document = self.value(root, schema::FILE);
        for (key, node) in root.entries().filter(|(key, _)| key.starts_with("x-")) {
            document[key] = node.to_json();
        }
        document
    }

    pub(super) fn path(&self, path: &Node) -> Json {
        if !path.str().starts_with('.') || self.directory.is_empty() {
            return path.to_json();
        }
        let mut directory = self.directory;
        let mut rest = path.str();
        while let Some(below) = rest.strip_prefix("../").or((rest == "..").then_some(".")) {
            (directory, rest) = (directory.rsplit_once('/').unwrap_or_default().0, below);
        }
        node::escaped(&files::join(directory, rest))
    }

    fn value(&self, node: &Node, shape: Shape) -> Json {
        self.shaped(node, shape).unwrap_or_else(|| node.to_json())
    }

    /// `None` for values that are printed as they are.
    fn shaped(&self, node: &Node, shape: Shape) -> Option<Json> {
        let entries = |print: &dyn Fn(&Node) -> Json| {
            let entries = node.map()?.iter();
            Some(entries.map(|(key, item)| (key, print(item))).collect())
        };
        match shape {
            Shape::Path | Shape::Context => Some(self.path(node)),
            Shape::Mode => Some(format!("0{:o}", node.number()?).into()),
            Shape::Whole => Some(node.scalar()?.parse::<i64>().ok()?.into()),
            Shape::Decimal => {
                let shortest = node.str().parse::<f32>().ok()?.to_string();
                serde_json::from_str(&shortest).ok()
            }
            Shape::Duration => Some(units::duration_text(units::duration(node.str()).ok()?).into()),
            Shape::Size => Some((units::bytes(node.str()).ok()? as u64).to_string().into()),
            Shape::Pairs => entries(&|item| node::escaped(item.str())),
            Shape::Named(shape) => entries(&|item| self.value(item, *shape)),
            Shape::List(shape) if !node.items().is_empty() => {
                Some(node.items().iter().map(|item| self.value(item, *shape)).collect())
            }
            Shape::Record(fields) => self.record(node, fields),
            Shape::Either(single, other) => {
                self.shaped(node, if node.map().is_none() { *single } else { *other })
            }
            _ => self.shaped(node, shape.inner()?),
        }
    }

    fn record(&self, node: &Node, fields: Fields) -> Option<Json> {
        let field = |(key, item): (&String, &Node)| {
            let shape = match schema::keys(fields).find(|(known, _)| known == key) {
                Some(("source", _)) if node["type"].str() == "bind" => Shape::Path,
                Some((_, shape)) => shape,
                None => return self.extensions.then(|| (key.clone(), item.to_json())),
            };
            let value = self.value(item, shape);
            (!is_left_out(&value, shape)).then(|| (key.clone(), value))
        };
        Some(node.map()?.iter().filter_map(field).collect())
    }
}

fn is_left_out(value: &Json, shape: Shape) -> bool {
    match shape {
        _ if value.is_null() => true,
        Shape::Kept(_) | Shape::Record(_) | Shape::Mode => false,
        Shape::Duration => value == "0s",
        Shape::Size => value == "0",
        _ => match shape.inner() {
            Some(inner) => is_left_out(value, inner),
            None => [json!(false), json!(0), json!(""), json!([]), json!({})].contains(value),
        },
    }
}
