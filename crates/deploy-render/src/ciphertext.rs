//! Finds the ciphertext of SOPS in documents, so that it is not installed in place of a password.

use anyhow::bail;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;
use skep_api::Kind;

use crate::files::{self, object_name};

pub(crate) const MARK: &str = "ENC[AES256_GCM,data:";

/// Flux's annotation for an object that is installed with its ciphertext.
const OPT_OUT: &str = "kustomize.toolkit.fluxcd.io/decrypt";

/// For pulls: checks that an object, or a chart's values, hold no ciphertext, also not in base64.
///
/// # Errors
/// Names `what` and the field.
pub fn refuse_encrypted(what: &str, document: &Value) -> anyhow::Result<()> {
    refuse(what, document, has_ciphertext)
}

/// Calls [`refuse_encrypted`] for each object.
///
/// # Errors
/// Names the object and the field.
pub fn refuse_encrypted_objects(objects: &[Value]) -> anyhow::Result<()> {
    objects
        .iter()
        .try_for_each(|object| refuse_encrypted(&object_name(object), object))
}

/// For commands, which decrypt nothing: as [`refuse_encrypted`], but a field may hold a whole encrypted file for a pod that decrypts it.
///
/// # Errors
/// Names `what` and the field.
pub fn refuse_bare_ciphertext(what: &str, document: &Value) -> anyhow::Result<()> {
    refuse(what, document, |text| {
        has_ciphertext(text) && !is_whole_file(text)
    })
}

/// Calls [`refuse_bare_ciphertext`] for each object.
///
/// # Errors
/// Names the object and the field.
pub fn refuse_bare_ciphertext_in(objects: &[Value]) -> anyhow::Result<()> {
    objects
        .iter()
        .try_for_each(|object| refuse_bare_ciphertext(&object_name(object), object))
}

fn refuse(what: &str, document: &Value, counts: fn(&str) -> bool) -> anyhow::Result<()> {
    match encrypted_field(document, counts).filter(|_| !stays_encrypted(document)) {
        Some(field) => bail!(
            "{what}: {} is encrypted with SOPS, and is not installed as it stands: \
             use `sops decrypt`, or an application with spec.source.decryptionSecretName, which decrypts whole YAML, JSON, dotenv and binary files",
            field.trim_start_matches('.')
        ),
        None => Ok(()),
    }
}

/// The metadata has these keys in each format of SOPS.
fn is_whole_file(text: &str) -> bool {
    ["sops", "lastmodified", "mac"]
        .iter()
        .all(|key| text.contains(key))
}

/// True for an object that another program decrypts, such as an operator in the cluster.
pub(crate) fn stays_encrypted(document: &Value) -> bool {
    let opt_out = files::text(&document["metadata"]["annotations"][OPT_OUT]);
    document["kind"] == "SopsSecret" || opt_out.eq_ignore_ascii_case("disabled")
}

/// A built-in kind has no field for the metadata of SOPS, and the server would refuse the object for it.
pub(crate) fn drop_unknown_metadata(object: &mut Value) {
    let kind = Kind::from_name(files::text(&object["kind"]));
    let is_built_in =
        kind.is_some_and(|kind| !kind.is_custom() && object["apiVersion"] == kind.api_version());
    if is_built_in
        && stays_encrypted(object)
        && let Some(fields) = object.as_object_mut()
    {
        fields.remove("sops");
    }
}

fn encrypted_field(value: &Value, counts: fn(&str) -> bool) -> Option<String> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .find_map(|(key, field)| Some(format!(".{key}{}", encrypted_field(field, counts)?))),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| Some(format!("[{index}]{}", encrypted_field(item, counts)?))),
        Value::String(text) => {
            (counts(text) || from_base64(text).is_some_and(|text| counts(&text))).then(String::new)
        }
        _ => None,
    }
}

/// A script or a policy may have the mark alone.
pub(crate) fn has_ciphertext(text: &str) -> bool {
    let is_base64 = |c: char| c.is_ascii_alphanumeric() || "+/=".contains(c);
    text.split(MARK)
        .skip(1)
        .any(|rest| rest.trim_start_matches(is_base64).starts_with(",iv:"))
}

pub(crate) fn from_base64(text: &str) -> Option<String> {
    if text.len() < MARK.len() || text.contains(' ') {
        return None;
    }
    files::decode(&BASE64_STANDARD.decode(text.replace(['\r', '\n'], "")).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_command_installs_a_whole_encrypted_file() {
        let value = "ENC[AES256_GCM,data:YQ==,iv:Yg==,tag:Yw==,type:str]";
        let file = format!("KEY={value}\nsops_lastmodified=2026-01-01T00:00:00Z\nsops_mac={value}\n");
        for (text, is_installed) in [
            (value, false),
            (&file, true),
            (&BASE64_STANDARD.encode(&file), true),
        ] {
            let secret = json!({ "data": { "app.env": text } });
            assert_eq!(
                refuse_bare_ciphertext("secret", &secret).is_ok(),
                is_installed,
                "{text}"
            );
            assert!(refuse_encrypted("secret", &secret).is_err(), "{text}");
        }
    }
}
