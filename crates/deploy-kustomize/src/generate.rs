//! Generates ConfigMaps and Secrets, and the hashes that their names end with.

use std::fmt::Write as _;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use skep_api::{Kind, merge::merge_patch};

use crate::{
    Step,
    directory::Directory,
    fields::extend,
    kustomization::{Generator, GeneratorOptions},
    resource::Resource,
};

/// kustomize wraps base64 at this column, and hashes it with the line breaks.
const BASE64_COLUMNS: usize = 70;

/// The hexadecimal digits of a name's hash; some are exchanged, so that no words come of them.
const HASH_DIGITS: &[u8; 16] = b"gh2k456789mbcdtf";

/// Adds the generated object, or combines it with that of a lower layer.
pub(crate) fn generate(
    kind: Kind,
    generator: &Generator,
    common: &GeneratorOptions,
    directory: &Directory,
    resources: &mut Vec<Resource>,
) -> Step {
    let mut new = Resource::new(document(kind, generator, common, directory)?)?;
    new.hashed = !common.disable_name_suffix_hash && !generator.options.disable_name_suffix_hash;
    let mut earlier: Vec<_> = resources.iter_mut().filter(|one| one.answers_to(&new)).collect();
    match (generator.behavior.as_str(), &mut earlier[..]) {
        ("" | "create", []) => resources.push(new),
        ("" | "create", _) => {
            return Err(format!(
                "{new} exists already: write `behavior: merge` or `behavior: replace`"
            ));
        }
        (behavior @ ("merge" | "replace"), [old]) => combine(old, new, behavior == "merge"),
        (behavior @ ("merge" | "replace"), found) => {
            return Err(format!(
                "`behavior: {behavior}` needs one {new} among the resources, not {}",
                found.len()
            ));
        }
        (other, _) => {
            return Err(format!(
                "`behavior: {other}` is not one of create, merge, replace"
            ));
        }
    }
    Ok(())
}

/// The suffix of a generated name. It equals that of kustomize, so that a change of tools restarts no pods.
pub(crate) fn hash(document: &Value) -> String {
    let data = document.get("data").cloned().unwrap_or_else(|| "".into());
    let mut content = json!({ "kind": document["kind"], "name": "", "data": data });
    for field in ["type", "binaryData", "stringData"] {
        if let Some(value) = document.get(field) {
            content[field] = value.clone();
        }
    }
    let digest = Sha256::digest(go_json(&content));
    let digits = digest.iter().take(5).flat_map(|byte| [byte >> 4, byte & 0xf]);
    digits
        .map(|digit| char::from(HASH_DIGITS[usize::from(digit)]))
        .collect()
}

/// JSON with the additional escapes of Go's encoder.
fn go_json(value: &Value) -> String {
    let mut text = String::new();
    for character in value.to_string().chars() {
        if matches!(character, '<' | '>' | '&' | '\u{2028}' | '\u{2029}') {
            let _ = write!(text, "\\u{:04x}", u32::from(character));
        } else {
            text.push(character);
        }
    }
    text
}

fn combine(old: &mut Resource, mut new: Resource, keep_data: bool) {
    for field in ["name", "namespace"] {
        new.document["metadata"][field] = old.document["metadata"][field].clone();
    }
    if let Value::Object(fields) = &mut old.document {
        fields.retain(|name, _| {
            name == "metadata" || (keep_data && matches!(name.as_str(), "data" | "binaryData"))
        });
    }
    old.document = merge_patch(&old.document, &new.document);
    old.hashed &= new.hashed;
}

fn document(
    kind: Kind,
    generator: &Generator,
    common: &GeneratorOptions,
    directory: &Directory,
) -> Step<Value> {
    let mut document =
        json!({ "apiVersion": "v1", "kind": kind.as_str(), "metadata": { "name": generator.name } });
    if !generator.namespace.is_empty() {
        document["metadata"]["namespace"] = generator.namespace.as_str().into();
    }
    if kind == Kind::Secret {
        document["type"] = if generator.r#type.is_empty() {
            "Opaque"
        } else {
            &generator.r#type
        }
        .into();
        document["data"] = json!({});
    }
    for options in [common, &generator.options] {
        extend(&mut document, "metadata.labels", &options.labels);
        extend(&mut document, "metadata.annotations", &options.annotations);
        if options.immutable {
            document["immutable"] = true.into();
        }
    }
    for (key, bytes) in entries(generator, directory)? {
        let (field, text) = match str::from_utf8(&bytes) {
            _ if kind == Kind::Secret => ("data", wrapped_base64(&bytes)),
            Ok(text) => ("data", text.to_owned()),
            Err(_) => ("binaryData", wrapped_base64(&bytes)),
        };
        if !document[field][&key].is_null() {
            return Err(format!("the key `{key}` appears more than once"));
        }
        document[field][key] = text.into();
    }
    Ok(document)
}

fn entries(generator: &Generator, directory: &Directory) -> Step<Vec<(String, Vec<u8>)>> {
    let mut entries = Vec::new();
    for file in generator.envs.iter().chain(&generator.env) {
        let text = directory.text(file)?;
        let lines = text.lines().map(str::trim_start);
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (key, value) = line.split_once('=').unwrap_or((line, ""));
            entries.push((key.to_owned(), value.into()));
        }
    }
    for (index, literal) in generator.literals.iter().enumerate() {
        // The message leaves the literal out: it may be a password.
        let (key, value) = literal
            .split_once('=')
            .ok_or_else(|| format!("literals[{index}]: should be KEY=VALUE"))?;
        let unquoted = ['"', '\'']
            .into_iter()
            .find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
        entries.push((key.to_owned(), unquoted.unwrap_or(value).into()));
    }
    for file in &generator.files {
        let base_name = file.rsplit('/').next().unwrap_or(file);
        let (key, path) = file.split_once('=').unwrap_or((base_name, file));
        entries.push((key.to_owned(), directory.bytes(path)?));
    }
    Ok(entries)
}

fn wrapped_base64(bytes: &[u8]) -> String {
    let text = STANDARD.encode(bytes);
    if text.len() < BASE64_COLUMNS {
        return text;
    }
    let lines = text.as_bytes().chunks(BASE64_COLUMNS);
    lines.map(|line| String::from_utf8_lossy(line) + "\n").collect()
}
