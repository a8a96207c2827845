//! Reads, merges and sets a chart's values as Helm does. Helm's own `--set` would show a password to all users of the machine.

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use skep_api::yaml;

/// Helm's limits.
const INDEX_MAX: usize = 65_536;
const DEPTH_MAX: usize = 30;

/// Reads a values file.
///
/// # Errors
/// Names `origin`; Helm's own error would name a temporary copy.
pub fn parse(origin: &str, text: &str) -> anyhow::Result<Value> {
    let mut values = json!({});
    for document in yaml::chart_documents(text).with_context(|| origin.to_owned())? {
        ensure!(document.is_object(), "{origin} must be a mapping of values");
        merge(&mut values, document);
    }
    Ok(values)
}

/// Unlike a merge patch, this keeps `null`, which removes a default of the chart.
pub fn merge(values: &mut Value, later: Value) {
    match (values, later) {
        (Value::Object(fields), Value::Object(later)) => {
            for (key, value) in later {
                merge(fields.entry(key).or_insert(Value::Null), value);
            }
        }
        (values, later) => *values = later,
    }
}

/// As Flux's `targetPath`: like `--set`, or like `--set-string` for a text in quotes.
///
/// # Errors
/// If the path is malformed.
pub fn set(values: &mut Value, path: &str, text: &str) -> anyhow::Result<()> {
    ensure!(
        path.matches(['.', '[']).count() <= DEPTH_MAX,
        "it has more than {DEPTH_MAX} levels"
    );
    let mut target = values;
    for segment in split(path, '.') {
        let parts = split(segment, '[');
        ensure!(!parts[0].is_empty(), "it has an empty key");
        if !target.is_object() {
            *target = json!({});
        }
        target = &mut target[unescape(parts[0])];
        for index in &parts[1..] {
            target = item(target, index)?;
        }
    }
    *target = value(text);
    Ok(())
}

/// `index` has its closing bracket.
fn item<'a>(list: &'a mut Value, index: &str) -> anyhow::Result<&'a mut Value> {
    let index = index
        .strip_suffix(']')
        .and_then(|digits| digits.parse::<usize>().ok());
    let index = index
        .filter(|index| *index <= INDEX_MAX)
        .with_context(|| format!("an index must be from [0] to [{INDEX_MAX}]"))?;
    let mut items = list.as_array_mut().map_or_default(std::mem::take);
    items.resize(items.len().max(index + 1), Value::Null);
    *list = items.into();
    Ok(&mut list[index])
}

fn value(text: &str) -> Value {
    let within = |open: char, close: char| text.strip_prefix(open)?.strip_suffix(close);
    if let Some(quoted) = within('"', '"').or_else(|| within('\'', '\'')) {
        return unescape(quoted).into();
    }
    match within('{', '}') {
        Some(items) => split(items, ',').into_iter().map(scalar).collect(),
        None => scalar(text),
    }
}

fn scalar(text: &str) -> Value {
    let text = unescape(text);
    match (text.to_ascii_lowercase().as_str(), text.parse::<i64>()) {
        ("true", _) => true.into(),
        ("false", _) => false.into(),
        ("null", _) => Value::Null,
        (digits, Ok(number)) if digits == "0" || !digits.starts_with('0') => number.into(),
        _ => text.into(),
    }
}

/// At each separator that no backslash escapes.
fn split(text: &str, separator: char) -> Vec<&str> {
    let mut is_escaped = false;
    let is_separator = |c: char| {
        let was_escaped = is_escaped;
        is_escaped = c == '\\' && !was_escaped;
        c == separator && !was_escaped
    };
    text.split(is_separator).collect()
}

fn unescape(text: &str) -> String {
    let mut rest = text.chars();
    let next = || match rest.next()? {
        '\\' => rest.next(),
        plain => Some(plain),
    };
    std::iter::from_fn(next).collect()
}
