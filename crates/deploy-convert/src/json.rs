//! Reads and writes documents by paths with dots. No shape of a document is an error here: validation names those.

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use skep_api::yaml;

/// Helm allows more, but nobody means it.
const INDEX_MAX: usize = 1000;
const DEPTH_MAX: usize = 30;

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Also the text of a number or a boolean.
pub(crate) fn scalar(value: &Value) -> String {
    match value {
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        _ => text(value).to_owned(),
    }
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn items_mut<'a>(value: &'a mut Value, field: &str) -> &'a mut [Value] {
    value
        .get_mut(field)
        .and_then(Value::as_array_mut)
        .map(Vec::as_mut_slice)
        .unwrap_or_default()
}

pub(crate) fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

pub(crate) fn namespace(object: &Value) -> &str {
    text(&object["metadata"]["namespace"])
}

/// As `HelmRelease shop/web`.
pub(crate) fn title(object: &Value) -> String {
    let slash = if namespace(object).is_empty() { "" } else { "/" };
    format!(
        "{} {}{slash}{}",
        text(&object["kind"]),
        namespace(object),
        name(object)
    )
}

pub(crate) fn take(value: &mut Value, path: &str) -> Option<Value> {
    match path.split_once('.') {
        Some((first, rest)) => take(value.get_mut(first)?, rest),
        None => value.as_object_mut()?.remove(path),
    }
}

/// Creates the mappings on the way.
pub(crate) fn slot<'a>(value: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.').fold(value, field)
}

pub(crate) fn field<'a>(value: &'a mut Value, key: &str) -> &'a mut Value {
    if !value.is_object() {
        *value = json!({});
    }
    &mut value[key]
}

pub(crate) fn list(value: &mut Value) -> &mut Vec<Value> {
    if !value.is_array() {
        *value = json!([]);
    }
    value.as_array_mut().expect("it is a list")
}

/// As Helm merges values files: `null` stays.
pub(crate) fn merge(base: &mut Value, over: Value) {
    match over {
        Value::Object(fields) if base.is_object() => {
            for (key, value) in fields {
                merge(field(base, &key), value);
            }
        }
        over => *base = over,
    }
}

/// Merges the text of a values file.
pub(crate) fn merge_text(values: &mut Value, text: &str) -> anyhow::Result<()> {
    for document in yaml::documents(text)? {
        ensure!(document.is_object(), "should be a mapping of values");
        merge(values, document);
    }
    Ok(())
}

/// As Helm's `--set KEY=TEXT`, or `--set-string`.
pub(crate) fn assign(values: &mut Value, key: &str, text: &str, is_string: bool) -> anyhow::Result<()> {
    ensure!(
        key.matches(['.', '[']).count() <= DEPTH_MAX,
        "{key}: is more than {DEPTH_MAX} deep"
    );
    let mut target = values;
    for part in key.replace("\\.", "\0").split('.') {
        let mut pieces = part.split('[');
        target = field(target, &pieces.next().unwrap_or_default().replace('\0', "."));
        for index in pieces {
            let index = index
                .trim_end_matches(']')
                .parse()
                .ok()
                .filter(|index| *index <= INDEX_MAX);
            let index: usize =
                index.with_context(|| format!("{key}: an index is a number up to {INDEX_MAX}"))?;
            let list = list(target);
            list.resize(list.len().max(index + 1), Value::Null);
            target = &mut list[index];
        }
    }
    let typed = |text: &str| match (text.to_lowercase().as_str(), text.parse::<i64>()) {
        _ if is_string => json!(text.replace("\\,", ",")),
        ("null", _) => Value::Null,
        (word @ ("true" | "false"), _) => json!(word == "true"),
        (_, Ok(number)) if text == "0" || !text.starts_with('0') => json!(number),
        _ => json!(text.replace("\\,", ",")),
    };
    *target = match text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
        Some(list) => list.split(',').map(typed).collect(),
        None => typed(text),
    };
    Ok(())
}

/// The path of `name` in `directory`, from the root of the repository and without dots.
pub(crate) fn join(directory: &str, name: &str) -> anyhow::Result<String> {
    let directory = if name.starts_with('/') { "" } else { directory };
    let mut parts = Vec::new();
    for part in directory.split('/').chain(name.split('/')) {
        match part {
            "" | "." => {}
            ".." if parts.pop().is_some() => {}
            ".." => bail!("{name} lies outside the repository"),
            part => parts.push(part),
        }
    }
    Ok(parts.join("/"))
}

/// The directory and the name of a file.
pub(crate) fn split(file: &str) -> (&str, &str) {
    file.rsplit_once('/').unwrap_or(("", file))
}
