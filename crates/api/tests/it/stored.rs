//! Kinds that are only stored, with Lease as the example: the schema does what a Rust type does for the others.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{
    Kind, Object,
    admit::{self, Validation},
};

fn lease(spec: &Value) -> Value {
    json!({ "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": { "name": "a" }, "spec": spec })
}

fn errors(spec: &Value) -> String {
    let errors = admit::decode(lease(spec), Validation::Strict).expect_err("it is invalid");
    errors
        .iter()
        .map(|error| format!("{}: {}\n", error.field, error.message))
        .collect()
}

#[test]
fn names_types_and_bounds_are_checked() {
    expect![[r#"
        spec.holder: is not a known field
        spec.leaseDurationSeconds: is a string, should be a number
        spec.renewTime: `noon` is not an RFC 3339 time such as 2026-01-31T12:00:00Z
    "#]]
    .assert_eq(&errors(
        &json!({ "holder": "b", "leaseDurationSeconds": "15", "renewTime": "noon" }),
    ));
    expect![[r#"
        spec.leaseDurationSeconds: 0 is not between 1 and 2147483647
        spec.leaseTransitions: -1 is below 0
    "#]]
    .assert_eq(&errors(
        &json!({ "leaseDurationSeconds": 0, "leaseTransitions": -1 }),
    ));
}

#[test]
fn unknown_fields_are_dropped_and_defaults_filled_in() {
    let spec = |stated: Value| Object::from_value(lease(&stated)).expect("a lease").to_value()["spec"].take();
    assert_eq!(
        spec(json!({ "holderIdentity": "", "holder": "b", "renewTime": null })),
        json!({ "holderIdentity": "" })
    );
    assert_eq!(spec(Value::Null), json!({}));
}

#[test]
fn an_object_comes_back_from_the_log_with_its_built_in_kind() {
    let spec = json!({ "holderIdentity": "b", "leaseDurationSeconds": 15.0 });
    let object = admit::decode(lease(&spec), Validation::Strict)
        .expect("a valid lease")
        .object;
    assert_eq!(
        object.to_value()["spec"].to_string(),
        r#"{"holderIdentity":"b","leaseDurationSeconds":15}"#
    );
    let read = Object::from_json(&object.to_json()).expect("it was written here");
    assert_eq!((read.kind(), &read), (Kind::Lease, &object));
}

#[test]
fn columns_come_from_the_schema() {
    let paths = |kind: Kind| Vec::from_iter(kind.stored_columns().into_iter().map(|column| column.json_path));
    assert_eq!(paths(Kind::Lease), [".spec.holderIdentity"]);
    assert!(paths(Kind::Pod).is_empty());
}
