//! Values for the fields of converted objects: flags, hashes and annotations.

use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};
use skep_api::names;

use crate::{Report, node::Node};

/// A boolean field that is left out unless it is true.
pub(super) fn flag(holds: bool) -> Option<bool> {
    holds.then_some(true)
}

/// Ten hexadecimal digits that stand for a value.
pub(super) fn hash(value: &Json) -> String {
    let digest = Sha256::digest(value.to_string());
    format!(
        "{:010x}",
        digest[..5]
            .iter()
            .fold(0_u64, |sum, byte| sum << 8 | u64::from(*byte))
    )
}

/// Docker's labels hold any text, so they become annotations.
pub(super) fn annotations(sources: &[&Node], report: &mut Report) -> Json {
    let mut annotations = json!({});
    for (key, value) in sources.iter().flat_map(|source| source.entries()) {
        match names::qualified_name(key) {
            Some(problem) => report.warn(&value.at, format!("ignored: the name {problem}")),
            None => annotations[key] = value.str().into(),
        }
    }
    annotations
}
