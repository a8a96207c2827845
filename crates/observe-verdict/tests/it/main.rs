//! From the state and the evidence to findings, and from findings to notices.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod machines;
mod manual;
mod notices;
mod objects;
mod receivers;
mod shutdown;
mod workloads;

use serde_json::{Value, json};
use skep_api::{Node, Object, Resource};
use skep_observe_verdict::{Attention, Finding, Observed, Sighting, findings};
use skep_state::{Change, Entry, Format, State, Verb};
use skep_test_kit::{at, namespace, node};

/// A state with two namespaces, the nodes `a` and `b`, and these objects with their status.
fn state(objects: impl IntoIterator<Item = Object>) -> State {
    let base = [
        namespace("default").object(),
        namespace("kube-system").object(),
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

/// A quorum, and fresh evidence without faults from each node.
fn all_heard(state: &State) -> Observed {
    let nodes = state
        .list::<Node>(None)
        .map(|node| (node.metadata.name.clone(), Sighting::default()));
    Observed {
        server: "a".to_owned(),
        has_quorum: true,
        nodes: nodes.collect(),
        ..Observed::default()
    }
}

/// The findings about these objects, on machines that work.
fn judge(objects: impl IntoIterator<Item = Object>, seconds: u64) -> Vec<Finding> {
    let state = state(objects);
    findings(&state, &all_heard(&state), at(seconds))
}

fn text(objects: impl IntoIterator<Item = Object>, seconds: u64) -> String {
    Attention::of(judge(objects, seconds), at(seconds)).to_string()
}

/// A line for each finding.
fn lines(findings: &[Finding]) -> String {
    String::from_iter(
        findings
            .iter()
            .map(|finding| format!("{}: {}\n", finding.code, finding.problem)),
    )
}

fn ids(findings: &[Finding]) -> Vec<String> {
    findings.iter().map(Finding::id).collect()
}
