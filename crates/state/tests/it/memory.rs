//! Objects take no more memory in the state than their values need.

use std::ptr;

use serde_json::{Value, json};
use skep_api::{Kind, Object, PodSpec};
use skep_state::{Change, Entry, State, Verb};

use super::{entry, object, state};

fn document(kind: &str, name: &str, field: &str) -> Value {
    let spec = json!({
        "containers": [{"name": "web", "image": "web:1", "ports": [{"containerPort": 80}]}],
        "volumes": [{"name": "all", "projected": {"sources": [{"configMap": {"name": name}}]}}],
        "tolerations": [{"key": name}],
    });
    let managed = json!([{"manager": "helm", "fieldsV1": {format!("f:{field}"): {}}}]);
    let metadata = json!({"namespace": "default", "name": name, "uid": name, "managedFields": managed});
    match kind {
        "Pod" => json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec}),
        _ => {
            json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": {"template": {"spec": spec}}})
        }
    }
}

/// Applies a change as a follower does: decoded from the log's JSON.
fn replicate(state: &mut State, verb: fn(Box<Object>) -> Verb, document: Value) {
    let change = Change::new(verb(serde_json::from_value(document).unwrap()));
    let logged = serde_json::to_vec(&entry([change])).unwrap();
    let outcomes = state.apply_owned(serde_json::from_slice::<Entry>(&logged).unwrap());
    assert!(outcomes[0].is_ok(), "{outcomes:?}");
}

fn capacities(spec: &PodSpec) -> [usize; 5] {
    [
        spec.containers.capacity(),
        spec.containers[0].ports.capacity(),
        spec.volumes.capacity(),
        spec.volumes[0].projected.as_ref().unwrap().sources.capacity(),
        spec.tolerations.capacity(),
    ]
}

#[test]
fn lists_that_come_from_the_log_have_no_spare_capacity() {
    for (kind, name) in [(Kind::Pod, "Pod"), (Kind::ReplicaSet, "ReplicaSet")] {
        let mut state = state();
        for (verb, field) in [(Verb::Create as fn(_) -> _, "spec"), (Verb::Update, "other")] {
            replicate(&mut state, verb, document(name, "a", field));
            let stored = object(&state, kind, "a");
            assert_eq!(capacities(stored.pod_spec().unwrap().0), [1; 5], "{name}");
            assert_eq!(stored.meta().managed_fields.capacity(), 1, "{name}");
        }
    }
}

#[test]
fn a_reported_status_has_no_spare_capacity() {
    let mut state = state();
    let mut pod = document("Pod", "a", "spec");
    replicate(&mut state, Verb::Create, pod.clone());
    pod["status"] = json!({"containerStatuses": [{"name": "web"}]});
    replicate(&mut state, Verb::UpdateStatus, pod);
    let Object::Pod(stored) = &*object(&state, Kind::Pod, "a") else {
        panic!("it is a pod");
    };
    assert_eq!(stored.status.container_statuses.capacity(), 1);
}

#[test]
fn equal_parts_are_shared_whatever_lies_between_their_objects() {
    let mut state = state();
    for (name, field) in [("a", "spec"), ("b", "status"), ("c", "spec")] {
        replicate(&mut state, Verb::Create, document("ReplicaSet", name, field));
    }
    let [a, b, c] = ["a", "b", "c"].map(|name| object(&state, Kind::ReplicaSet, name));
    let fields = |object: &Object| object.meta().managed_fields[0].fields_v1.clone();
    assert!(ptr::eq(&raw const *fields(&a), &raw const *fields(&c)));
    assert_eq!(fields(&b).paths(), [".status"]);
    let containers = |object: &Object| object.pod_spec().unwrap().0.containers.as_ptr();
    assert_eq!([containers(&a), containers(&b)], [containers(&c); 2]);
}

#[test]
fn each_object_keeps_its_spelling_of_an_amount() {
    let mut state = state();
    for (name, amount) in [("a", "1Gi"), ("b", "1073741824")] {
        let mut pod = document("Pod", "a", "spec");
        (pod["metadata"]["name"], pod["metadata"]["uid"]) = (name.into(), name.into());
        pod["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": amount}});
        pod["spec"]["volumes"] = json!([{"name": "tmp", "emptyDir": {"sizeLimit": amount}}]);
        replicate(&mut state, Verb::Create, pod.clone());
        let stored = object(&state, Kind::Pod, name).to_value();
        assert_eq!(
            stored["spec"]["containers"][0]["resources"]["limits"]["memory"],
            amount
        );
        assert_eq!(stored["spec"]["volumes"], pod["spec"]["volumes"]);
    }
}
