//! Sets one value as Flux's `targetPath` does: like Helm's `--set`, or like `--set-string` for a text in quotes. The flags themselves
//! would show a password to all users of the machine.

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};

/// Helm's limits.
const INDEX_MAX: usize = 65_536;
const DEPTH_MAX: usize = 30;

pub(super) fn set(values: &mut Value, path: &str, text: &str) -> anyhow::Result<()> {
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
    let mut items = list.as_array_mut().map(std::mem::take).unwrap_or_default();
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
