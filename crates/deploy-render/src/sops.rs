//! Decrypts the files of SOPS with age keys, through the program `sops`.
//!
//! A file's metadata can name key services at any address, so the program gets only the entries of age.

use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use skep_api::yaml;
use tokio::process::Command;

use crate::{
    ciphertext::{MARK, from_base64, has_ciphertext, stays_encrypted},
    files, program,
};

/// The metadata that names no key.
const SETTINGS: [&str; 11] = [
    "encrypted_comment_regex",
    "encrypted_regex",
    "encrypted_suffix",
    "lastmodified",
    "mac",
    "mac_only_encrypted",
    "shamir_threshold",
    "unencrypted_comment_regex",
    "unencrypted_regex",
    "unencrypted_suffix",
    "version",
];

pub(crate) struct Sops<'a> {
    pub keys: &'a [String],
    pub on_decrypted: &'a dyn Fn(&str),
    /// True leaves everything encrypted.
    pub is_off: bool,
}

impl Sops<'_> {
    /// Any other file is returned as it is.
    pub(crate) async fn file(&self, name: &Path, bytes: Vec<u8>) -> anyhow::Result<Vec<u8>> {
        let Some(text) = files::decode(&bytes)
            .ok()
            .filter(|text| !self.is_off && text.contains(MARK))
        else {
            return Ok(bytes);
        };
        let text = text.replace("\r\n", "\n");
        if text.lines().any(|line| line.starts_with("sops_mac=")) {
            return self.dotenv(&text).await;
        }
        let mut plain = Vec::new();
        for part in files::split_documents(&text) {
            match parse(part).filter(|one| one["sops"]["mac"].is_string() && !stays_encrypted(one)) {
                Some(document) => {
                    if !plain.is_empty() {
                        plain.extend(b"---\n");
                    }
                    plain.extend(self.document(name, part, document).await?);
                }
                None => plain.extend(part.as_bytes()),
            }
        }
        Ok(plain)
    }

    /// As in Flux, a Secret's value may be a whole encrypted file.
    pub(crate) async fn secret_data(&self, object: &mut Value) -> anyhow::Result<()> {
        if object["kind"] != "Secret" || stays_encrypted(object) {
            return Ok(());
        }
        for (key, value) in object
            .get_mut("data")
            .and_then(Value::as_object_mut)
            .into_iter()
            .flatten()
        {
            if let Some(text) = from_base64(files::text(value)).filter(|text| has_ciphertext(text)) {
                let plain = self.file(Path::new(key), text.into_bytes()).await;
                *value = BASE64_STANDARD
                    .encode(plain.with_context(|| format!("data.{key}"))?)
                    .into();
            }
        }
        Ok(())
    }

    async fn dotenv(&self, text: &str) -> anyhow::Result<Vec<u8>> {
        let is_kept = |line: &&str| {
            let name = line.split('=').next().unwrap_or_default();
            name.strip_prefix("sops_").is_none_or(|name| {
                let parts = Vec::from_iter(name.split("__"));
                SETTINGS.contains(&name)
                    || matches!(parts[..], ["age", _, _] | ["key_groups", _, "map_age", _, _])
            })
        };
        let input = String::from_iter(text.split_inclusive('\n').filter(is_kept));
        let plain = self.run(&input, "dotenv", "dotenv").await?;
        for (_, value) in String::from_utf8_lossy(&plain)
            .lines()
            .filter_map(|line| line.split_once('='))
        {
            (self.on_decrypted)(value);
        }
        Ok(plain)
    }

    async fn document(&self, name: &Path, text: &str, mut document: Value) -> anyhow::Result<Vec<u8>> {
        document["sops"] = only_age(&document["sops"]);
        let keys = Vec::from_iter(
            document
                .as_object()
                .into_iter()
                .flatten()
                .map(|(key, _)| key.as_str()),
        );
        // Go reads the keys of JSON in any case.
        ensure!(
            keys.iter().filter(|key| key.to_uppercase() == "SOPS").count() == 1,
            "has the key `sops` in two spellings: remove one"
        );
        let is_json = text.trim_start().starts_with('{');
        let format = if is_json { "json" } else { "yaml" };
        let input = with_metadata(text, is_json, &document);
        if is_json
            && keys == ["data", "sops"]
            && document["data"].is_string()
            && !files::has_extension(name, &["json"])
        {
            let plain = self.run(&input, "binary", "binary").await?;
            (self.on_decrypted)(&String::from_utf8_lossy(&plain));
            return Ok(plain);
        }
        let plain = self.run(&input, format, format).await?;
        let decrypted =
            parse(&String::from_utf8_lossy(&plain)).context("is malformed once it is decrypted")?;
        self.report(&document, &decrypted);
        Ok(plain)
    }

    fn report(&self, encrypted: &Value, plain: &Value) {
        match plain {
            Value::Object(fields) => fields
                .iter()
                .for_each(|(key, field)| self.report(&encrypted[key], field)),
            Value::Array(items) => items
                .iter()
                .enumerate()
                .for_each(|(index, item)| self.report(&encrypted[index], item)),
            _ if encrypted == plain => {}
            Value::String(text) => (self.on_decrypted)(text),
            Value::Number(number) => (self.on_decrypted)(&number.to_string()),
            Value::Null | Value::Bool(_) => {}
        }
    }

    /// As in Flux, the unencrypted fields may have been edited. Each encrypted value is still authenticated, with its path.
    async fn run(&self, input: &str, from: &str, to: &str) -> anyhow::Result<Vec<u8>> {
        // Only native age keys: an `AGE-PLUGIN-` identity would make sops run a program.
        let lines = self.keys.iter().flat_map(|file| file.lines()).map(str::trim);
        let identities = Vec::from_iter(lines.filter(|line| line.starts_with("AGE-SECRET-KEY-")));
        ensure!(
            !identities.is_empty(),
            "is encrypted with SOPS, and there is no key: name a Secret with an age key in spec.source.decryptionSecretName"
        );
        ensure!(
            input.contains("BEGIN AGE ENCRYPTED FILE"),
            "is not encrypted for an age key, and skep takes no other: add one with `sops updatekeys`"
        );
        let mut command =
            Command::new(program::find("sops").context("is encrypted with SOPS: put `sops` on PATH")?);
        command
            .env_clear()
            .env("HOME", "/nonexistent")
            .env("SOPS_AGE_KEY", identities.join("\n"))
            .current_dir("/");
        command.args([
            "--decrypt",
            "--ignore-mac",
            "--input-type",
            from,
            "--output-type",
            to,
            "/dev/stdin",
        ]);
        let output = program::run(&mut command, input.as_bytes())
            .await
            .context("cannot run sops")?;
        // Standard error is discarded, as sops may quote a value or a key.
        match output.status.code() {
            Some(0) => Ok(output.stdout),
            Some(128) => bail!(
                "no key of spec.source.decryptionSecretName decrypts it: add that of one of its recipients"
            ),
            _ => bail!(
                "sops cannot decrypt it ({}): `sops decrypt` on the file shows why",
                output.status
            ),
        }
    }
}

fn parse(text: &str) -> Option<Value> {
    let [document] = <[Value; 1]>::try_from(yaml::documents(text).ok()?).ok()?;
    Some(document)
}

fn only_age(metadata: &Value) -> Value {
    let names = SETTINGS.into_iter().chain(["age"]);
    let mut kept = Value::from_iter(names.filter_map(|name| Some((name, metadata.get(name)?.clone()))));
    if let Some(groups) = metadata["key_groups"].as_array() {
        kept["key_groups"] = Value::from_iter(groups.iter().map(|group| json!({ "age": group["age"] })));
    }
    kept
}

/// The text of `document`. Where sops has written the metadata last, the order and the comments of `text` are kept.
fn with_metadata(text: &str, is_json: bool, document: &Value) -> String {
    let (key, end) = if is_json {
        ("\"sops\":", "}")
    } else {
        ("\nsops:", "\n")
    };
    text.rsplit_once(key)
        .map(|(values, _)| format!("{values}{key} {}{end}", document["sops"]))
        // For Go's parser these end a line, and so a comment.
        .filter(|text| !text.contains(['\u{85}', '\u{2028}', '\u{2029}']))
        .filter(|text| parse(text).as_ref() == Some(document))
        .unwrap_or_else(|| document.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sops_learns_of_no_key_service() {
        let metadata = "sops: {mac: m, hc_vault: [{vault_address: v}], key_groups: [{kms: [k], age: [a]}]}\n";
        for text in [format!("b: 1\n{metadata}"), format!("---\n{metadata}b: 1\n")] {
            let mut document = parse(&text).unwrap();
            document["sops"] = only_age(&document["sops"]);
            assert_eq!(
                parse(&with_metadata(&text, false, &document)).unwrap(),
                json!({ "b": 1, "sops": { "mac": "m", "key_groups": [{ "age": ["a"] }] } })
            );
        }
    }
}
