//! The controls, the policies of namespaces, hardening and audits.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod audit;
mod controls;
mod policy;

use serde_json::{Value, json};
use skep_admission_pod_security::Standard;
use skep_api::{
    Object, Pod, Resource,
    admit::{Validation, decode},
};
use skep_state::{Change, Entry, Format, State, Verb};
use skep_test_kit::{at, namespace};

fn standard(text: &str) -> Standard {
    text.parse().unwrap()
}

/// The validated object, whose name is its uid.
fn object(document: Value) -> Object {
    let mut object = decode(document, Validation::Strict).unwrap().object;
    object.meta_mut().uid = object.meta().name.clone();
    object
}

fn pod(spec: &Value) -> Pod {
    let document = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "a" }, "spec": spec });
    Pod::from_object(&object(document)).unwrap().clone()
}

/// A state with the namespace `default` and these objects.
fn state(objects: impl IntoIterator<Item = Object>) -> State {
    let mut changes = vec![
        Change::new(Verb::Raise(Format::newest("test"))),
        Change::create(namespace("default").object()),
    ];
    changes.extend(objects.into_iter().map(Change::create));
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
