//! Reads and writes manifests in YAML or JSON.
//!
//! As in Kubernetes, YAML 1.1 is understood: `0644` is octal, and `yes`, `no`, `on`, `off` are booleans.

mod annotations;
mod document;
mod text;

use serde_json::Value;
use serde_saphyr::{DuplicateKeyPolicy, MessageFormatter as _, UserMessageFormatter};

pub use self::text::{decode, hint, without_marks};
use self::{
    document::Document,
    text::{suspicious_key, suspicious_line},
};

/// The longest `apiVersion` or `kind` that a list hands down. Each item gets a copy.
const TYPE_BYTES_MAX: usize = 320;

/// Why a text cannot be parsed as a list of documents.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("document {document}, line {line}, column {column}: {message}")]
pub struct YamlError {
    /// Number of the document, from 1.
    pub document: usize,
    /// Line in the whole text, from 1; 0 if unknown.
    pub line: usize,
    /// Column in characters, from 1; 0 if unknown.
    pub column: usize,
    /// The description of the problem.
    pub message: String,
}

/// The rules that give unquoted scalars their type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// YAML 1.1.
    Kubernetes,
    /// `yes`, `no`, `on` and `off` are text, and so is each of an object's own annotations, as it is written.
    Kustomize,
}

/// Parses all documents of a text, YAML (separated by `---`) or JSON (concatenated).
///
/// Empty documents are left out, and lists (`kind: List`) are replaced by their items.
///
/// # Errors
/// If the text is malformed, has a duplicate key, or exceeds the limits on nesting and size.
pub fn documents(text: &str) -> Result<Vec<Value>, YamlError> {
    parse(text, Dialect::Kubernetes)
}

/// As [`documents`], for the values and the output of a chart. Helm takes the last of two equal keys, and an operator's definitions
/// exceed the usual limits.
///
/// # Errors
/// If the text is malformed.
pub fn chart_documents(text: &str) -> Result<Vec<Value>, YamlError> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::LastWins,
        legacy_octal_numbers: true,
        with_snippet: false,
        budget: serde_saphyr::budget! {
            max_documents: 100_000,
            max_nodes: 4_000_000,
            max_events: 16_000_000,
            enforce_alias_anchor_ratio: false,
        },
    };
    let parsed: Result<Vec<Document<true>>, _> =
        serde_saphyr::from_multiple_with_options(&without_marks(text), options);
    // The strict reader locates the fault.
    let Ok(parsed) = parsed else {
        return documents(text);
    };
    let mut all = Vec::new();
    for Document(value) in parsed {
        flatten(value, &mut all);
    }
    Ok(all)
}

fn parse(text: &str, dialect: Dialect) -> Result<Vec<Value>, YamlError> {
    let text = without_marks(text);
    let documents = match json_documents(&text) {
        Some(documents) => documents?,
        None => yaml_documents(&text, dialect)?,
    };
    let mut all = Vec::new();
    for Document(value) in documents {
        flatten(value, &mut all);
    }
    Ok(all)
}

/// As [`documents`], for files written by people: signs of a broken copy are errors as well.
///
/// # Errors
/// As [`documents`], and for comments in JSON, and for characters that look like blanks but are not.
pub fn manifests(text: &str) -> Result<Vec<Value>, YamlError> {
    manifests_as(text, Dialect::Kubernetes)
}

/// As [`manifests`], in another program's reading.
///
/// # Errors
/// As [`manifests`].
pub fn manifests_as(text: &str, dialect: Dialect) -> Result<Vec<Value>, YamlError> {
    let documents = parse(text, dialect)?;
    for (index, document) in documents.iter().enumerate() {
        if let Some(message) = suspicious_key(document) {
            return Err(YamlError {
                document: index + 1,
                line: suspicious_line(text),
                column: 1,
                message,
            });
        }
    }
    Ok(documents)
}

/// Writes a document in block style, keys in order, as kubectl does.
pub fn to_string(value: &Value) -> String {
    let options = serde_saphyr::ser_options! {
        compact_list_indent: true,
        folded_wrap_chars: usize::MAX,
    };
    let text = serde_saphyr::to_string_with_options(value, options);
    text.expect("documents hold nothing that YAML cannot hold")
}

fn yaml_documents(text: &str, dialect: Dialect) -> Result<Vec<Document>, YamlError> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::Error,
        legacy_octal_numbers: true,
        strict_booleans: dialect == Dialect::Kustomize,
        with_snippet: false,
    };
    let mut parsed = serde_saphyr::from_multiple_with_options(text, options);
    if let (Ok(documents), Dialect::Kustomize) = (&mut parsed, dialect) {
        annotations::as_written(text, documents);
    }
    parsed.map_err(|error| {
        let location = error.location();
        let number = |number: u64| usize::try_from(number).unwrap_or(0);
        let line = location.map_or(0, |location| number(location.line()));
        let at = |line: usize| text.lines().nth(line.saturating_sub(1)).unwrap_or_default();
        YamlError {
            document: document_at(text, line),
            line,
            column: location.map_or(0, |location| number(location.column())),
            message: hint(at(line), at(line.saturating_sub(1))).unwrap_or_else(|| {
                let message = UserMessageFormatter.format_message(error.without_snippet());
                message.into_owned()
            }),
        }
    })
}

/// Parses the documents of a JSON text; `None` if it is not JSON: YAML may start with a brace as well.
fn json_documents(text: &str) -> Option<Result<Vec<Document>, YamlError>> {
    if !text.trim_start().starts_with(['{', '[']) {
        return None;
    }
    let mut documents = Vec::new();
    for document in serde_json::Deserializer::from_str(text).into_iter() {
        match document {
            Ok(document) => documents.push(document),
            Err(error) if error.is_data() => {
                let message = error.to_string();
                let message = message.split(" at line ").next().unwrap_or(&message).to_owned();
                let document = documents.len() + 1;
                return Some(Err(YamlError {
                    document,
                    line: error.line(),
                    column: error.column(),
                    message,
                }));
            }
            Err(_) => return None,
        }
    }
    Some(Ok(documents))
}

/// The number of the document that contains a line; separators count only after some content.
fn document_at(text: &str, line: usize) -> usize {
    let mut document = 1;
    let mut content = false;
    for line in text.lines().take(line) {
        if line == "---" || line.starts_with("--- ") {
            document += usize::from(content);
            content = false;
        } else {
            let line = line.trim();
            content |= !line.is_empty() && !line.starts_with(['#', '%']);
        }
    }
    document
}

/// Replaces lists by their items; items of a typed list such as `PodList` may omit their kind.
fn flatten(value: Value, into: &mut Vec<Value>) {
    let list = value["kind"]
        .as_str()
        .and_then(|kind| kind.strip_suffix("List"))
        .map(str::to_owned);
    match (list, value) {
        (_, Value::Null) => {}
        (Some(kind), Value::Object(mut fields)) if fields.get("items").is_some_and(Value::is_array) => {
            let is_short = |text: &str| text.len() <= TYPE_BYTES_MAX;
            let version = fields.remove("apiVersion").filter(|version| {
                !kind.is_empty() && is_short(&kind) && version.as_str().is_some_and(is_short)
            });
            let Some(Value::Array(items)) = fields.remove("items") else {
                return;
            };
            for mut item in items {
                if let (Some(version), Some(fields)) = (&version, item.as_object_mut())
                    && !fields.is_empty()
                {
                    fields.entry("apiVersion").or_insert_with(|| version.clone());
                    fields.entry("kind").or_insert_with(|| kind.clone().into());
                }
                flatten(item, into);
            }
        }
        (_, value) => into.push(value),
    }
}
