//! Reads and writes documents by paths with dots. No shape of a document is an error here: validation names those.

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use skep_deploy_render::values;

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
        .map_or_default(Vec::as_mut_slice)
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

/// As Helm's `--set KEY=TEXT`, or `--set-string`.
pub(crate) fn assign(all: &mut Value, key: &str, text: &str, is_string: bool) -> anyhow::Result<()> {
    let is_list = text.starts_with('{') && text.ends_with('}');
    let quote = if (is_string && !is_list) || text.starts_with(['"', '\'']) {
        "'"
    } else {
        ""
    };
    values::set(all, key, &format!("{quote}{text}{quote}")).with_context(|| key.to_owned())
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
