//! Admission of documents: what is accepted or refused, and the messages.

mod applications;
mod cluster;
mod configuration;
mod containers;
mod deployments;
mod documents;
mod pods;

use expect_test::Expect;
use serde_json::{Value, json};
use skep_api::{
    Object, Resource,
    admit::{Decoded, Validation, decode},
};

/// Merges `changes` into `document`, at any depth; `null` removes.
fn with(mut document: Value, changes: &Value) -> Value {
    fn merge(into: &mut Value, changes: &Value) {
        match (into, changes) {
            (Value::Object(into), Value::Object(changes)) => {
                for (name, change) in changes {
                    if change.is_null() {
                        into.remove(name);
                    } else {
                        merge(into.entry(name).or_insert(Value::Null), change);
                    }
                }
            }
            (Value::Array(into), Value::Array(changes)) => {
                for (index, change) in changes.iter().enumerate() {
                    if index < into.len() {
                        merge(&mut into[index], change);
                    } else {
                        into.push(change.clone());
                    }
                }
            }
            (into, changes) => *into = changes.clone(),
        }
    }
    merge(&mut document, changes);
    document
}

fn pod() -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": "web" },
        "spec": { "containers": [{ "name": "web", "image": "web:v1" }] },
    })
}

fn deployment() -> Value {
    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": { "name": "web" },
        "spec": {
            "selector": { "matchLabels": { "app": "web" } },
            "template": {
                "metadata": { "labels": { "app": "web" } },
                "spec": { "containers": [{ "name": "web", "image": "web:v1" }] },
            },
        },
    })
}

fn accepted(document: Value) -> Decoded {
    decode(document, Validation::Strict).unwrap_or_else(|errors| panic!("refused: {errors:#?}"))
}

fn lines(document: Value, validation: Validation) -> String {
    match decode(document, validation) {
        Ok(decoded) => decoded
            .warnings
            .iter()
            .map(|warning| format!("warning {warning}\n"))
            .collect(),
        Err(errors) => errors
            .iter()
            .map(|error| format!("{} {error}\n", error.reason))
            .collect(),
    }
}

fn refused(document: Value, expected: &Expect) {
    let lines = lines(document, Validation::Strict);
    assert!(
        !lines.is_empty() && !lines.starts_with("warning"),
        "accepted: {lines}"
    );
    expected.assert_eq(&lines);
}

fn as_pod(object: &Object) -> &skep_api::Pod {
    Resource::from_object(object).expect("a pod")
}
