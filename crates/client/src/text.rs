//! Reads text files in any common encoding, and single documents.

use std::{fs, path::Path};

use anyhow::{Context as _, anyhow};
use serde_json::Value;
use skep_api::yaml;

/// Reads a text file in any common encoding.
///
/// # Errors
/// If it cannot be read, or is not text.
pub fn read_text(path: &Path) -> anyhow::Result<String> {
    let origin = path.display().to_string();
    let bytes = fs::read(path).with_context(|| format!("cannot read {origin}"))?;
    decoded(&origin, &bytes)
}

/// Decodes text in any common encoding.
///
/// # Errors
/// If the bytes are not text.
pub fn decoded(origin: &str, bytes: &[u8]) -> anyhow::Result<String> {
    let text = yaml::decode(bytes).map_err(|problem| anyhow!("{origin}: {problem}"))?;
    Ok(text.into_owned())
}

/// Parses a single document in YAML or JSON, such as a patch.
///
/// # Errors
/// If it is invalid, with line and column.
pub fn parse_one(origin: &str, text: &str) -> anyhow::Result<Value> {
    let documents = yaml::manifests(text).map_err(|error| anyhow!("{origin}: {error}"))?;
    match <[Value; 1]>::try_from(documents) {
        Ok([document]) => Ok(document),
        Err(documents) => Err(anyhow!(
            "{origin}: one document is wanted, {} found",
            documents.len()
        )),
    }
}
