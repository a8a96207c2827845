//! From the kernel's files and the agents' reports to what people and Prometheus read.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod advice;
mod kernel;
mod prometheus;
mod summary;
mod window;

use serde_json::{Value, json};
use skep_api::{Object, Pod, Resource};
use skep_proto::{ContainerUsage, PodUsage, Usage, UsageReport};
use skep_state::{Change, Entry, Format, State, Verb};
use skep_test_kit::{at, namespace, node};

/// A state with the namespace `default`, the nodes `a` and `b`, and these objects with their status.
fn state(objects: impl IntoIterator<Item = Object>) -> State {
    let base = [
        namespace("default").object(),
        node("a").object(),
        node("b").object(),
    ];
    let mut changes = vec![Change::new(Verb::Raise(Format::newest("test")))];
    changes.extend(base.into_iter().chain(objects).map(Change::create));
    let mut state = State::default();
    for outcome in state.apply(&Entry {
        request_id: String::new(),
        sent: None,
        now: at(0),
        changes,
    }) {
        outcome.unwrap();
    }
    state
}

/// An object of a kind that has no builder.
fn object<K: Resource>(name: &str, mut document: Value) -> Object {
    document["metadata"]["name"] = json!(name);
    document["metadata"]["uid"] = json!(format!("{}-{name}", K::KIND));
    document["metadata"]["namespace"] = json!(if K::KIND.namespaced() { "default" } else { "" });
    serde_json::from_value::<K>(document).unwrap().into_object()
}

fn usage(millicores: u64, mebibytes: u64) -> Usage {
    Usage {
        window_millis: 10_000,
        nanocores: millicores * 1_000_000,
        working_set_bytes: mebibytes << 20,
        ..Usage::default()
    }
}

/// The node uses 1 core and 4 GiB; every container of a pod uses the same.
fn report(pods: &[(&Pod, Usage)]) -> UsageReport {
    let pod = |(pod, usage): &(&Pod, Usage)| PodUsage {
        uid: pod.metadata.uid.clone(),
        containers: pod
            .spec
            .lasting_containers()
            .map(|one| ContainerUsage {
                name: one.name.clone(),
                usage: Some(*usage),
            })
            .collect(),
        ..PodUsage::default()
    };
    UsageReport {
        time_millis: at(0).as_millis(),
        interval_millis: 10_000,
        node: Some(usage(1000, 4096)),
        pods: pods.iter().map(pod).collect(),
        ..UsageReport::default()
    }
}
