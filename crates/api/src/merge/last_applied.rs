//! The annotation with the manifest last applied, which `skep apply` and kubectl's client-side apply share.

use serde_json::{Map, Value, json};

use super::LAST_APPLIED;

/// The default field managers of the commands that keep the annotation. Their server-side apply inherits its fields.
pub const MANAGERS: [&str; 2] = ["kubectl", "skep"];

/// Follows the name of one of [`MANAGERS`] while it applies by three-way merge.
pub const MANAGER_SUFFIX: &str = "-client-side-apply";

/// Larger manifests are not stored in the annotation, as annotations share 256 KiB.
const BYTES_MAX: usize = 192 * 1024;

/// The manifest last applied to a document.
pub fn of(document: &Value) -> Option<Value> {
    let manifest = serde_json::from_str(document["metadata"]["annotations"][LAST_APPLIED].as_str()?).ok()?;
    Some(bare(manifest))
}

/// True if this is the manifest last applied to the document.
pub fn is_of(document: &Value, manifest: &Value) -> bool {
    of(document) == Some(bare(manifest.clone()))
}

/// Writes the annotation into `merged`: the manifest, its outline if it is too large, or nothing if that is too large as
/// well. The text of `live` stays if it means the same, whoever wrote it.
///
/// `as_kubectl` writes kubectl's very bytes, so that kubectl finds nothing to change. Servers before format 5 misread those.
pub fn record(merged: &mut Value, live: &Value, manifest: &Value, as_kubectl: bool) {
    let manifest = bare(manifest.clone());
    let fitting = |manifest: Value| {
        if of(live).as_ref() == Some(&manifest) {
            return Some(live["metadata"]["annotations"][LAST_APPLIED].clone());
        }
        let text = if as_kubectl {
            kubectl_text(manifest)
        } else {
            format!("{manifest}\n")
        };
        (text.len() <= BYTES_MAX).then(|| text.into())
    };
    let text = fitting(manifest.clone()).or_else(|| fitting(outline(&manifest)));
    if let Some(annotations) = annotations(merged) {
        annotations.remove(LAST_APPLIED);
        annotations.extend(text.map(|text| (LAST_APPLIED.to_owned(), text)));
    }
}

/// kubectl always writes `annotations`, and Go escapes the characters of HTML.
fn kubectl_text(mut manifest: Value) -> String {
    annotations(&mut manifest);
    format!("{manifest}\n")
        .replace('<', r"\u003c")
        .replace('>', r"\u003e")
        .replace('&', r"\u0026")
}

/// The manifest without its status and this annotation.
fn bare(mut manifest: Value) -> Value {
    if let Some(fields) = manifest.as_object_mut() {
        fields.remove("status");
    }
    if let Some(annotations) = annotations(&mut manifest) {
        annotations.remove(LAST_APPLIED);
    }
    if let Some(Value::Object(metadata)) = manifest.get_mut("metadata") {
        metadata.retain(|name, field| name != "annotations" || *field != json!({}));
    }
    manifest
}

/// A document's annotations, added if missing; `None` if the document is malformed.
pub fn annotations(document: &mut Value) -> Option<&mut Map<String, Value>> {
    let metadata = document.get_mut("metadata")?.as_object_mut()?;
    let annotations = metadata.entry("annotations").or_insert(Value::Null);
    if annotations.is_null() {
        *annotations = json!({});
    }
    annotations.as_object_mut()
}

/// The document without its longer texts: enough to know later which fields it had.
fn outline(document: &Value) -> Value {
    /// Longer than names, which identify the items of lists.
    const TEXT_BYTES_MAX: usize = 64;
    match document {
        Value::String(text) if text.len() > TEXT_BYTES_MAX => "".into(),
        Value::Array(items) => items.iter().map(outline).collect(),
        Value::Object(fields) => {
            let fields = fields.iter();
            Value::Object(
                fields
                    .map(|(name, field)| (name.clone(), outline(field)))
                    .collect(),
            )
        }
        other => other.clone(),
    }
}

/// Warns about entries that are kept although the manifest lacks them, if it is unknown whether an earlier one had them:
/// old versions stored nothing about large manifests.
pub fn unknown_origin(last: Option<&Value>, stored: &Value, document: &Value) -> Option<String> {
    let is_large = last.is_none() && document.to_string().len() > BYTES_MAX;
    let fields = ["data", "binaryData"].into_iter().filter(|_| is_large);
    let left = fields.flat_map(|field| {
        let entries = stored[field].as_object().into_iter().flatten();
        let in_manifest = |key: &String| {
            ["data", "binaryData", "stringData"]
                .iter()
                .any(|field| !document[field][key].is_null())
        };
        entries.map(|(key, _)| key).filter(move |key| !in_manifest(key))
    });
    let left: Vec<&str> = left.map(String::as_str).collect();
    (!left.is_empty()).then(|| {
        format!(
            "{} stay in the object, as it is not known who added them: remove what is not wanted with `skep edit`",
            left.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outline_of_a_manifest_has_all_its_fields() {
        let document = json!({ "data": { "a": "x".repeat(100), "b": "short" }, "list": [{ "name": "c" }] });
        assert_eq!(
            outline(&document),
            json!({ "data": { "a": "", "b": "short" }, "list": [{ "name": "c" }] })
        );
    }

    #[test]
    fn entries_of_unknown_origin_are_named_for_large_manifests_alone() {
        let stored = json!({ "data": { "mine": "1", "theirs": "2" } });
        let document = |size: usize| json!({ "data": { "mine": "x".repeat(size) } });
        let warning = unknown_origin(None, &stored, &document(BYTES_MAX));
        assert!(warning.unwrap().starts_with("theirs stay"));
        assert_eq!(unknown_origin(None, &stored, &document(1)), None);
        assert_eq!(
            unknown_origin(Some(&json!({})), &stored, &document(BYTES_MAX)),
            None
        );
    }
}
