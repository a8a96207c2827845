//! Checks a document against the schema and rewrites every value to its long form, so that later steps see one spelling.

use std::mem;

use serde_json::json;

use super::{
    Scope,
    schema::{self, Fields, Shape},
    short,
};
use crate::{
    Report, files,
    node::{Node, Tag, Value},
    units,
};

pub(super) fn document(node: &mut Node, scope: Scope<'_>, report: &mut Report) {
    if node.get("apiVersion").is_some() {
        return report.error(
            &node.at,
            "this is a manifest, not a Compose file: use `skep apply -f`",
        );
    }
    Normalizer { scope, report }.node(node, schema::FILE, "");
}

struct Normalizer<'a> {
    scope: Scope<'a>,
    report: &'a mut Report,
}

impl Normalizer<'_> {
    fn node(&mut self, node: &mut Node, shape: Shape, field: &str) {
        node.at.field = field.trim_start_matches('.').into();
        if node.tag == Some(Tag::Reset) {
            node.value = Value::Null;
        }
        if self
            .report
            .spend(&node.at, size_of::<Node>() + field.len())
            .is_some()
            && node.is_set()
        {
            let checked = self.value(node, shape);
            self.report.keep(&node.at, checked);
        }
    }

    fn value(&mut self, node: &mut Node, shape: Shape) -> Result<(), String> {
        match shape {
            Shape::Any => {}
            Shape::Text => node.value = Value::Text(scalar(node)?),
            Shape::Bool => node.value = Value::Bool(units::boolean(&scalar(node)?)?),
            Shape::Count => node.value = Value::Number(units::count(&scalar(node)?)?),
            Shape::Mode if node.number().is_some_and(|mode| mode <= 0o777) => {}
            Shape::Mode => node.value = Value::Number(units::mode(&scalar(node)?)?),
            Shape::Context if short::is_remote(node.str()) => {}
            Shape::Path | Shape::Context => node.value = Value::Text(self.path(&scalar(node)?)?),
            Shape::Checked(problem) => {
                node.value = Value::Text(scalar(node)?);
                return problem(node.str()).map_or(Ok(()), Err);
            }
            Shape::OneOf(known) => {
                node.value = Value::Text(scalar(node)?.to_ascii_lowercase());
                if !known.contains(&node.str()) {
                    let advice = format!("write one of {}", known.join(", "));
                    self.report
                        .unknown(&node.at, "value", node.str(), known.iter().copied(), &advice);
                }
            }
            Shape::List(item) => self.list(node, *item)?,
            Shape::Pairs => self.mapping(node, Shape::Text)?,
            Shape::Named(item) => self.mapping(node, *item)?,
            Shape::Record(fields) => self.record(node, fields)?,
            Shape::Required(inner) => self.value(node, *inner)?,
            Shape::Short(expand, long) => {
                if let Some(text) = node.scalar() {
                    node.value = Value::of_json(&node.at, expand(&text)?);
                }
                self.value(node, *long)?;
            }
        }
        Ok(())
    }

    fn path(&self, path: &str) -> Result<String, String> {
        let Some(rest) = path.strip_prefix('~') else {
            return Ok(files::join(self.scope.directory, path));
        };
        let home = self
            .scope
            .variables
            .get("HOME")
            .ok_or("HOME is not set: write the path without `~`")?;
        Ok(files::join(home, rest.trim_start_matches('/')))
    }

    fn list(&mut self, node: &mut Node, shape: Shape) -> Result<(), String> {
        let mut items = match mem::take(&mut node.value) {
            Value::List(items) => items,
            Value::Map(_) => return Err("expected a list: begin each item with `- `".to_owned()),
            single => vec![Node::new(&node.at, single)],
        };
        for item in &mut items {
            if !item.is_set() {
                self.report
                    .error(&item.at, "the item is empty: fill it in, or remove it");
            }
            self.node(item, shape, &node.at.field);
        }
        node.value = Value::List(items);
        Ok(())
    }

    fn mapping(&mut self, node: &mut Node, shape: Shape) -> Result<(), String> {
        if let Value::List(items) = &node.value {
            node.value = Value::Map(items.iter().map(pair).collect::<Result<_, _>>()?);
        }
        let field = node.at.field.clone();
        for (key, item) in node
            .map_mut()
            .ok_or("expected a mapping or a list: write each item on a line of its own below the key")?
        {
            self.node(item, shape, &format!("{field}.{key}"));
        }
        Ok(())
    }

    fn record(&mut self, node: &mut Node, fields: Fields) -> Result<(), String> {
        rewrite_alternatives(node);
        let (field, is_bind) = (node.at.field.clone(), node["type"].str() == "bind");
        let map = node
            .map_mut()
            .ok_or("expected a mapping: write `key: value` lines, with a space after the colon")?;
        map.retain(|key, _| !key.starts_with("x-"));
        for (key, item) in map {
            match schema::keys(fields).find(|(known, _)| known == key) {
                Some(("source", _)) if is_bind => self.node(item, Shape::Path, &field),
                Some((_, shape)) => self.node(item, shape, &format!("{field}.{key}")),
                None => {
                    item.at.field = field.clone();
                    let known = schema::keys(fields).map(|(key, _)| key);
                    self.report
                        .unknown(&item.at, "key", key, known, &advice(key, item, fields));
                }
            }
        }
        let missing = schema::keys(fields)
            .find(|(key, shape)| matches!(shape, Shape::Required(_)) && !node[key].is_set());
        missing.map_or(Ok(()), |(key, _)| Err(format!("`{key}` is missing: add it")))
    }
}

fn scalar(node: &Node) -> Result<String, String> {
    node.scalar().ok_or_else(|| {
        "expected a single value: if it contains `: ` or brackets, put it in quotes".to_owned()
    })
}

/// `KEY=value`, or `KEY` alone.
fn pair(item: &Node) -> Result<(String, Node), String> {
    let text = scalar(item).map_err(|_| {
        format!(
            "the item in line {} is not a text: write `- KEY=value`, or `KEY: value` without the dash",
            item.at.line
        )
    })?;
    Ok(match text.split_once('=') {
        Some((key, value)) => (key.to_owned(), Node::new(&item.at, Value::Text(value.to_owned()))),
        None => (text, Node::new(&item.at, Value::Null)),
    })
}

/// Rewrites `external: {name: …}`, and `extra_hosts` as a mapping.
fn rewrite_alternatives(record: &mut Node) {
    if let Some(name) = record["external"].get("name").cloned() {
        record.insert("external", Node::new(&name.at, Value::Bool(true)));
        record.insert("name", name);
    }
    if record["extra_hosts"].map().is_some() {
        let mut hosts = record.take("extra_hosts");
        let lines = hosts.entries().flat_map(|(host, addresses)| {
            let addresses = addresses.text().into_iter().chain(addresses.texts());
            addresses.map(move |address| format!("{host}={address}"))
        });
        hosts.value = Value::of_json(&hosts.at, json!(lines.collect::<Vec<_>>()));
        record.insert("extra_hosts", hosts);
    }
}

/// What to do with an unknown key that is not a misspelling.
fn advice(key: &str, value: &Node, fields: Fields) -> String {
    let has_key = |shape: &Shape| matches!(shape, Shape::Record(inner) if schema::keys(inner).any(|(known, _)| known == key));
    match schema::keys(fields).find(|(_, shape)| has_key(shape)) {
        Some((parent, _)) => format!("move it under `{parent}`"),
        None if value["image"].or(&value["build"]).is_set() => {
            "move a service directly under `services`".to_owned()
        }
        None => "check its indentation, or begin a key of your own with `x-`".to_owned(),
    }
}
