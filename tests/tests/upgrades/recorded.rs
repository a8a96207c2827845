//! Opens the recorded data of a format, and compares its objects with those of then.

use std::{fmt::Display, fs, path::Path, process::Command};

use serde_json::Value;
use skep_tests::{Cluster, Engine, released};

/// Starts on the data directory of a `skep up`, which has to have the same objects as then: no fewer, and no new revisions or pods.
pub(crate) fn opened(format: u32) -> Cluster {
    let mut cluster = Cluster::prepare(Engine::own("opened", 39));
    unpack(format, &cluster.path(""));
    cluster.up_and_wait();
    let stored = fs::read(released::file(format, "objects-as-stored.json")).expect("what was stored");
    let stored: Value = serde_json::from_slice(&stored).expect("a list");
    let mut kinds: Vec<&str> = stored["items"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|item| item["kind"].as_str())
        .collect();
    kinds.dedup();
    let listed = cluster.ok(&["get", &kinds.join(","), "-o", "json"]);
    let mut found = serde_json::from_str::<Value>(&listed).expect("JSON")["items"].take();
    // Each of these is added by a later release: a Service, the key of a site, and two classes.
    let added = [
        (u32::MAX, "kubernetes"),
        (u32::MAX, "skep.site.shop"),
        (8, "local-path"),
        (14, "replicated"),
    ];
    let added = Vec::from_iter(
        added
            .into_iter()
            .filter_map(|(since, name)| (format < since).then_some(name)),
    );
    found
        .as_array_mut()
        .expect("a list")
        .retain(|item| added.iter().all(|name| item["metadata"]["name"] != *name));
    let mut faults = Vec::new();
    lost(&stored["items"], &found, "items", &mut faults);
    assert!(kinds.len() > 10 && faults.is_empty(), "{kinds:?} {faults:#?}");
    cluster
}

pub(crate) fn unpack(release: impl Display, into: &Path) {
    let unpacked = Command::new("tar")
        .arg("xzf")
        .arg(released::file(release, "data.tar.gz"))
        .arg("-C")
        .arg(into)
        .status();
    assert!(unpacked.expect("tar is installed").success());
}

pub(crate) fn name_of(object: &Value) -> (&Value, &Value) {
    (&object["metadata"]["namespace"], &object["metadata"]["name"])
}

/// Records stored fields that are missing or have changed. The status of unreachable objects changes by itself, and newer
/// releases add default objects, which an annotation counts.
pub(crate) fn lost(old: &Value, new: &Value, path: &str, faults: &mut Vec<String>) {
    let by_itself = [
        ".resourceVersion",
        ".status",
        ".taints",
        ".annotations.skep.io/defaults",
    ];
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            for (name, value) in old {
                let path = format!("{path}.{name}");
                if by_itself.iter().any(|end| path.ends_with(end)) {
                    continue;
                }
                lost(value, new.get(name).unwrap_or(&Value::Null), &path, faults);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                lost(old, new, &format!("{path}[{index}]"), faults);
            }
        }
        _ if old == new => {}
        _ => faults.push(format!("{path}: {old} is now {new}")),
    }
}
