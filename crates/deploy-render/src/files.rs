//! Finds and reads the files of a tree.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, anyhow, ensure};
use serde_json::Value;
use skep_api::yaml;

/// The names of a kustomization's file.
pub const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

const FILE_MIB_MAX: u64 = 64;

/// Cuts a text before each `---`. The parts add up to the text.
pub fn split_documents(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut start = 0;
    for (at, _) in text.match_indices("\n---") {
        if text[at + 4..].chars().next().is_none_or(char::is_whitespace) {
            parts.push(&text[start..=at]);
            start = at + 1;
        }
    }
    parts.push(&text[start..]);
    parts
}

/// Reads a text file in any common encoding.
///
/// # Errors
/// If it cannot be read, is too large, or is no text.
pub fn read_text(path: &Path) -> anyhow::Result<String> {
    read(path)
        .and_then(|bytes| decode(&bytes))
        .with_context(|| path.display().to_string())
}

/// The canonical path of `name` in `directory`, if it lies in the canonical `root`.
pub(crate) fn resolve(root: &Path, directory: &Path, name: &str) -> anyhow::Result<PathBuf> {
    let path = directory.join(name);
    // Also for a missing file, so that the message does not reveal which files the machine has.
    let nearest = path.ancestors().find_map(|path| path.canonicalize().ok());
    ensure!(
        nearest.is_some_and(|nearest| nearest.starts_with(root)),
        "`{name}` lies outside the source"
    );
    path.canonicalize()
        .map_err(|error| anyhow!("`{name}` cannot be read: {error}"))
}

pub(crate) fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let file = fs::metadata(path)?;
    ensure!(
        file.is_file() && file.len() <= FILE_MIB_MAX << 20,
        "should be a file of at most {FILE_MIB_MAX} MiB"
    );
    Ok(fs::read(path)?)
}

pub(crate) fn decode(bytes: &[u8]) -> anyhow::Result<String> {
    let text = yaml::decode(bytes).map_err(anyhow::Error::msg)?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

pub(crate) fn has(directory: &Path, names: &[&str]) -> bool {
    names.iter().any(|name| directory.join(name).is_file())
}

pub(crate) fn is_named(path: &Path, names: &[&str]) -> bool {
    names.iter().any(|name| path.ends_with(name))
}

/// In any case: the objects of a skipped file would be pruned.
pub(crate) fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    let extension = path.extension().unwrap_or_default();
    extensions
        .iter()
        .any(|known| extension.eq_ignore_ascii_case(known))
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// As `deployment/web`, with the namespace if the document states one.
pub fn object_name(object: &Value) -> String {
    let metadata = &object["metadata"];
    let name = format!(
        "{}/{}",
        text(&object["kind"]).to_lowercase(),
        text(&metadata["name"])
    );
    match text(&metadata["namespace"]) {
        "" => name,
        namespace => format!("{name} in {namespace}"),
    }
}
