//! Selects values from the content of a secret: bytes as they are, or the properties of a JSON object or of lines `KEY=VALUE`.

use serde_json::{Map, Value};
use skep_api::{ExternalSecretData, names};

use crate::Data;

/// The values that an entry asks for. Nothing at all is an error: that is how a broken source often looks.
pub(crate) fn select(content: &[u8], entry: &ExternalSecretData) -> Result<Data, String> {
    if content.trim_ascii().is_empty() {
        return Err("is empty".to_owned());
    }
    match (entry.key.as_str(), entry.property.as_str()) {
        ("", "") => all(content),
        (key, "") => Ok([(key.to_owned(), content.to_vec())].into()),
        (key, property) => {
            let value = properties(content)?.remove(property);
            let value = value.ok_or_else(|| format!("has no property {property:?}"))?;
            Ok([(if key.is_empty() { property } else { key }.to_owned(), value)].into())
        }
    }
}

fn all(content: &[u8]) -> Result<Data, String> {
    let data = properties(content)?;
    if data.is_empty() {
        return Err("has no properties".to_owned());
    }
    if data.keys().any(|key| names::config_key(key).is_some()) {
        return Err("has a property whose name cannot be a key of a Secret: select properties with `property` and `key`".to_owned());
    }
    Ok(data)
}

fn properties(content: &[u8]) -> Result<Data, String> {
    let text = str::from_utf8(content).map_err(|_| "is not UTF-8: set only `key` to take it as it is")?;
    let text = text.trim_start_matches('\u{feff}');
    if text.trim_start().starts_with('{') {
        from_json(text)
    } else {
        from_lines(text)
    }
}

fn from_json(text: &str) -> Result<Data, String> {
    let fields: Map<String, Value> =
        serde_json::from_str(text).map_err(|error| format!("is not valid JSON in line {}", error.line()))?;
    let values = fields.into_iter().filter_map(|(name, value)| match value {
        Value::Null => None,
        Value::String(text) => Some((name, text.into_bytes())),
        other => Some((name, other.to_string().into_bytes())),
    });
    Ok(values.collect())
}

fn from_lines(text: &str) -> Result<Data, String> {
    let lines = (1..).zip(text.lines().map(str::trim));
    lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .map(|(number, line): (u32, _)| {
            let pair = line.strip_prefix("export ").unwrap_or(line).split_once('=');
            let (key, value) = pair.ok_or_else(|| {
                format!("line {number} is not KEY=VALUE: set only `key` to take the content as it is")
            })?;
            Ok((key.trim().to_owned(), unquoted(value.trim()).into()))
        })
        .collect()
}

fn unquoted(value: &str) -> &str {
    let inner = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
    inner('"').or_else(|| inner('\'')).unwrap_or(value)
}
