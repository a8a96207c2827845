//! Quotas on kinds and resources that skep does not have.

use super::pod::parts_of_bytes;
use crate::{ResourceQuota, path::Path};

/// Objects of Kubernetes that skep does not have, as a quota names them behind `count/`.
const COUNTED: [&str; 2] = ["replicationcontrollers", "podtemplates"];

/// True for a quota on something that skep does not have: it can never be exceeded.
pub(crate) fn is_absent(name: &str) -> bool {
    let is_counted = name
        .strip_prefix("count/")
        .is_some_and(|name| COUNTED.contains(&name));
    is_counted || name == "replicationcontrollers"
}

/// Warns of quotas that can never be exceeded.
pub(crate) fn warn(quota: &ResourceQuota, warnings: &mut Vec<String>) {
    parts_of_bytes(
        &quota.spec.hard,
        &Path::ROOT.field("spec").field("hard"),
        warnings,
    );
    let absent: Vec<&str> = quota
        .spec
        .hard
        .keys()
        .map(String::as_str)
        .filter(|name| is_absent(name))
        .collect();
    if !absent.is_empty() {
        warnings.push(format!(
            "spec.hard: skep has none of what {} bound, so nothing can go beyond them",
            absent.join(", ")
        ));
    }
}
