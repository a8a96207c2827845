//! The Secrets and ConfigMaps without which a workload's pods do not start. Simulated pods start anyway.

use serde_json::Value;
use skep_api::Kind;

/// An object in the workload's namespace, or one of its keys.
#[derive(Debug)]
pub(super) struct Need<'a> {
    pub kind: Kind,
    pub name: &'a str,
    pub key: Option<&'a str>,
}

/// Those of variables and volumes, at any depth.
pub(super) fn needs(value: &Value) -> Vec<Need<'_>> {
    match value {
        Value::Array(items) => items.iter().flat_map(needs).collect(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(field, value)| need(field, value).into_iter().chain(needs(value)))
            .collect(),
        _ => Vec::new(),
    }
}

fn need<'a>(field: &str, reference: &'a Value) -> Option<Need<'a>> {
    let kind = match field {
        "secret" | "secretRef" | "secretKeyRef" => Kind::Secret,
        "configMap" | "configMapRef" | "configMapKeyRef" => Kind::ConfigMap,
        _ => return None,
    };
    let text = |field| reference.get(field)?.as_str();
    let name = text("name").or(text("secretName"))?;
    (reference.get("optional") != Some(&Value::Bool(true))).then(|| Need {
        kind,
        name,
        key: text("key"),
    })
}

/// For a Secret or a ConfigMap.
pub(super) fn has_key(document: &Value, key: &str) -> bool {
    ["data", "stringData", "binaryData"]
        .iter()
        .any(|field| document.get(field).and_then(|data| data.get(key)).is_some())
}
