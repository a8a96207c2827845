//! Checks a document against the schema and rewrites every value to its long form, so that later steps see one spelling.

use std::mem;

use serde_json::json;

use super::{
    Scope, scalars,
    schema::{self, Fields, Shape},
    short,
};
use crate::{
    Report, files,
    node::{Node, Tag, Value, escaped},
    units,
};

/// The cost of each port of a range: documents list them one by one.
const PORT_BYTES: usize = 256;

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
            Shape::Text => _ = text(node)?,
            Shape::Bool => node.value = Value::Bool(units::boolean(&scalar(node)?)?),
            Shape::Count => node.value = Value::Number(units::count(&read(node)?)?),
            Shape::Whole => node.value = whole(&read(node)?)?,
            Shape::Decimal => decimal(text(node)?)?,
            Shape::Duration => _ = units::duration(text(node)?)?,
            Shape::Size => _ = units::bytes(text(node)?)?,
            Shape::Ports => self.ports(node)?,
            Shape::Mode if node.number().is_some_and(|mode| mode <= 0o777) => {}
            Shape::Mode => node.value = Value::Number(units::mode(&scalar(node)?)?),
            Shape::Context if short::is_remote(node.str()) => {}
            Shape::Path | Shape::Context => self.path(node)?,
            Shape::OneOf(known) => {
                node.value = Value::Text(scalar(node)?.to_ascii_lowercase());
                if !known.contains(&node.str()) {
                    let advice = format!("write one of {}", known.join(", "));
                    self.report
                        .unknown(&node.at, "value", node.str(), known.iter().copied(), &advice);
                }
            }
            Shape::List(item) => self.list(node, *item)?,
            Shape::Pairs | Shape::Environment => self.pairs(node, matches!(shape, Shape::Environment))?,
            Shape::Named(item) => self.mapping(node, *item)?,
            Shape::Record(fields) => self.record(node, fields)?,
            Shape::Required(inner) | Shape::Kept(inner) => self.value(node, *inner)?,
            Shape::Either(single, other) => {
                self.value(node, if node.map().is_none() { *single } else { *other })?;
            }
            Shape::Ignored(inner) => self.ignored(node, *inner),
            Shape::Warned(warning, inner) => {
                if let Some(message) = node.text().and_then(warning) {
                    self.report.warn(&node.at, message);
                }
                self.value(node, *inner)?;
            }
            Shape::Short(expand, long) => {
                if let Some(text) = node.scalar() {
                    node.value = Value::of_json(&node.at, expand(&text)?);
                }
                self.value(node, *long)?;
            }
        }
        Ok(())
    }

    /// Normalizes a value if it has its shape, and leaves it as it is otherwise.
    fn ignored(&mut self, node: &mut Node, shape: Shape) {
        // The limit of swap may be "none".
        if self.report.spend(&node.at, node.weight()).is_none()
            || matches!(shape, Shape::Size) && node.str() == "-1"
        {
            node.reading = None;
            return;
        }
        let mut copy = node.clone();
        let report = &mut Report::default();
        let scope = self.scope;
        Normalizer { scope, report }.node(&mut copy, shape, &node.at.field);
        for diagnostic in report.diagnostics() {
            self.report.warn(&diagnostic.at, &diagnostic.message);
        }
        if !report.failed() {
            *node = copy;
        }
    }

    fn ports(&mut self, node: &mut Node) -> Result<(), String> {
        let count = units::ports(text(node)?)?.len();
        self.report.spend(&node.at, count * PORT_BYTES);
        Ok(())
    }

    fn pairs(&mut self, node: &mut Node, warns: bool) -> Result<(), String> {
        let field = node.at.field.clone();
        for (key, item) in node.map_mut().into_iter().flatten() {
            let Some(value) = item.reading.take().map(|value| scalars::text(&value)) else {
                continue;
            };
            if warns && value != item.str() {
                // The message leaves the value out, which may be a password.
                item.at.field = format!("{field}.{key}").into();
                self.report.warn(&item.at, "Compose rewrites this number, boolean or date, and so does skep: put it in quotes to keep it as it is written");
            }
            item.value = Value::Text(value);
        }
        self.mapping(node, Shape::Text)
    }

    fn path(&self, node: &mut Node) -> Result<(), String> {
        let written = text(node)?.to_owned();
        let path = self.resolved(&written)?;
        node.reading = (written.starts_with('/') && written != path).then(|| escaped(&written).into());
        node.value = Value::Text(path);
        Ok(())
    }

    fn resolved(&self, path: &str) -> Result<String, String> {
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
        let field = node.at.field.clone();
        let is_bind = node["type"].str() == "bind";
        let map = node
            .map_mut()
            .ok_or("expected a mapping: write `key: value` lines, with a space after the colon")?;
        for (key, item) in map.iter_mut().filter(|(key, _)| !key.starts_with("x-")) {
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

/// Makes a scalar a text, as it is written.
fn text(node: &mut Node) -> Result<&str, String> {
    (node.value, node.reading) = (Value::Text(scalar(node)?), None);
    Ok(node.str())
}

/// A scalar as Compose reads it: `010` is 8.
fn read(node: &mut Node) -> Result<String, String> {
    node.reading
        .take()
        .map_or_else(|| scalar(node), |value| Ok(scalars::text(&value)))
}

fn whole(text: &str) -> Result<Value, String> {
    let number = text
        .parse::<i64>()
        .map_err(|_| format!("`{text}` is not a whole number"))?;
    Ok(u32::try_from(number).map_or_else(|_| Value::Text(number.to_string()), Value::Number))
}

fn decimal(text: &str) -> Result<(), String> {
    units::cpus(text)
        .map(drop)
        .map_err(|_| format!("`{text}` is not a number such as 0.5 or 2"))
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

/// Rewrites `external: {name: …}`, `extra_hosts` as a mapping, and `depends_on` as a list.
fn rewrite_alternatives(record: &mut Node) {
    if let Some(list) = record
        .get_mut("depends_on")
        .filter(|list| !list.items().is_empty())
    {
        // Spelled out, as they override those of an earlier file.
        let defaults = json!({"condition": "service_started", "required": true});
        let long = |item: &Node| {
            Some((
                item.scalar()?,
                Node::new(&item.at, Value::of_json(&item.at, defaults.clone())),
            ))
        };
        if let Some(map) = list.items().iter().map(long).collect() {
            list.value = Value::Map(map);
        }
    }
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

/// The advice for an unknown key that is not a misspelling.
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
