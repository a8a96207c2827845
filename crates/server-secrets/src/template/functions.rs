//! The functions of templates: those of Go and Sprig that manifests of Secrets commonly use. All are deterministic.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::validate::CONFIG_BYTES_MAX;

use super::value::Value::{self, Bool, List, Map, Number, Text};
use crate::hex;

pub(super) const NAMES: &str = "and b64dec b64enc contains default dict empty eq fromJson hasKey hasPrefix hasSuffix indent index \
    join len list lower ne nindent not or printf quote replace sha256sum splitList squote ternary toJson toRawJson toString trim \
    trimPrefix trimSuffix upper urlquery";

pub(super) fn exists(name: &str) -> bool {
    NAMES.split(' ').any(|known| known == name)
}

/// `None` if the arguments do not fit, or the result would be too long. The caller evaluates `and` and `or`, lazily.
pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(match (name, arguments) {
        ("not" | "empty", [value]) => Bool(!value.is_true()),
        ("eq", [first, others @ ..]) if !others.is_empty() => Bool(others.contains(first)),
        ("ne", [left, right]) => Bool(left != right),
        ("default", [fallback, value]) => if value.is_true() { value } else { fallback }.clone(),
        ("ternary", [yes, no, Bool(condition)]) => if *condition { yes } else { no }.clone(),
        ("index", [collection, keys @ ..]) => keys.iter().try_fold(collection.clone(), index)?,
        ("hasKey", [Map(entries), key]) => Bool(entries.contains_key(&string(key)?)),
        ("len", [Text(text)]) => Number(text.len().into()),
        ("len", [List(items)]) => Number(items.len().into()),
        ("len", [Map(entries)]) => Number(entries.len().into()),
        ("list", items) => List(items.to_vec()),
        ("dict", pairs) => Map(dict(pairs)?),
        ("join", [separator, List(items)]) => join(&string(separator)?, items)?,
        ("toString", [value]) => Text(value.printed()?),
        ("toJson", [value]) => Value::text(escape_html(&value.to_json().to_string())),
        ("toRawJson", [value]) => Value::text(value.to_json().to_string()),
        ("fromJson", [Text(text)]) => serde_json::from_slice::<serde_json::Value>(text).ok()?.into(),
        ("b64enc", [Text(bytes)]) => Value::text(STANDARD.encode(bytes)),
        ("sha256sum", [Text(bytes)]) => Value::text(hex::sha256(bytes)),
        ("urlquery", [value]) => Value::text(urlquery(&value.printed()?)),
        _ => {
            let texts = arguments.iter().map(string).collect::<Option<Vec<_>>>()?;
            call_on_texts(name, &Vec::from_iter(texts.iter().map(String::as_str)))?
        }
    })
}

fn call_on_texts(name: &str, arguments: &[&str]) -> Option<Value> {
    Some(match (name, arguments) {
        ("b64dec", &[text]) => Text(STANDARD.decode(text.replace(['\r', '\n'], "")).ok()?),
        ("contains", &[part, text]) => Bool(text.contains(part)),
        ("hasPrefix", &[part, text]) => Bool(text.starts_with(part)),
        ("hasSuffix", &[part, text]) => Bool(text.ends_with(part)),
        ("indent", &[width, text]) => Value::text(&nindent(width, text)?[1..]),
        ("nindent", &[width, text]) => Value::text(nindent(width, text)?),
        ("lower", &[text]) => Value::text(text.to_lowercase()),
        ("upper", &[text]) => Value::text(text.to_uppercase()),
        ("printf", [format, values @ ..]) => Value::text(printf(format, values)?),
        ("quote", &[text]) => Value::text(quote(text)),
        ("squote", &[text]) => Value::text(format!("'{text}'")),
        ("replace", &[old, new, text]) => Value::text(replace(text, old, new)?),
        ("splitList", &[separator, text]) if !separator.is_empty() && text.len() <= CONFIG_BYTES_MAX => {
            List(text.split(separator).map(Value::text).collect())
        }
        ("trim", &[text]) => Value::text(text.trim()),
        ("trimPrefix", &[part, text]) => Value::text(text.strip_prefix(part).unwrap_or(text)),
        ("trimSuffix", &[part, text]) => Value::text(text.strip_suffix(part).unwrap_or(text)),
        _ => return None,
    })
}

fn string(value: &Value) -> Option<String> {
    String::from_utf8(value.printed()?).ok()
}

/// A missing key gives empty text, as a map of strings does in Go.
fn index(collection: Value, key: &Value) -> Option<Value> {
    match collection {
        Map(mut entries) => Some(entries.remove(&string(key)?).unwrap_or(Text(Vec::new()))),
        List(items) => items.into_iter().nth(string(key)?.parse().ok()?),
        _ => None,
    }
}

fn dict(pairs: &[Value]) -> Option<BTreeMap<String, Value>> {
    pairs
        .chunks(2)
        .map(|pair| Some((string(&pair[0])?, pair.get(1)?.clone())))
        .collect()
}

fn join(separator: &str, items: &[Value]) -> Option<Value> {
    let texts = items.iter().map(string).collect::<Option<Vec<_>>>()?;
    fits(texts.len(), separator).then(|| Value::text(texts.join(separator)))
}

fn replace(text: &str, old: &str, new: &str) -> Option<String> {
    fits(text.matches(old).count(), new).then(|| text.replace(old, new))
}

/// Checked before the copies are made: the budget sees a result only afterwards.
fn fits(copies: usize, text: &str) -> bool {
    copies.saturating_mul(text.len()) <= CONFIG_BYTES_MAX
}

fn nindent(width: &str, text: &str) -> Option<String> {
    let spaces = " ".repeat(width.parse::<u8>().ok()?.into());
    replace(&format!("\n{text}"), "\n", &format!("\n{spaces}"))
}

fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn escape_html(json: &str) -> String {
    json.replace('<', "\\u003c")
        .replace('>', "\\u003e")
        .replace('&', "\\u0026")
}

/// Go differs from HTML forms in two characters.
fn urlquery(bytes: &[u8]) -> String {
    String::from_iter(form_urlencoded::byte_serialize(bytes))
        .replace('*', "%2A")
        .replace("%7E", "~")
}

/// Only `%s`, `%v`, `%d`, `%q` and `%%`.
fn printf(format: &str, values: &[&str]) -> Option<String> {
    let mut values = values.iter();
    let mut output = String::new();
    let mut rest = format;
    while let Some((text, after)) = rest.split_once('%') {
        output.push_str(text);
        let (verb, after) = after.split_at_checked(1)?;
        match verb {
            "%" => output.push('%'),
            "s" | "v" | "d" => output.push_str(values.next()?),
            "q" => output.push_str(&quote(values.next()?)),
            _ => return None,
        }
        rest = after;
    }
    values.next().is_none().then(|| output + rest)
}
