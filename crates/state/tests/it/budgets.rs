//! The heap that objects take in the state, with indexes and the history of their changes. Budgets only go down.

use serde_json::{Map, Value, json};
use skep_api::{Object, ObjectKey};
use skep_state::{Change, Entry, State, Verb};
use skep_test_kit::heap::{Counting, assert_budget};

use super::{entry, state};

#[global_allocator]
static HEAP: Counting = Counting::new();

/// The bytes that stay for each of `count` calls.
fn bytes_each(count: usize, mut write: impl FnMut(&mut State, usize)) -> usize {
    let mut state = state();
    write(&mut state, count);
    let before = HEAP.bytes();
    (0..count).for_each(|number| write(&mut state, number));
    (HEAP.bytes() - before) / count
}

/// As a follower does: decoded from the log's JSON.
fn replicate(state: &mut State, verb: Verb) {
    let logged = serde_json::to_vec(&entry([Change::new(verb)])).unwrap();
    let outcomes = state.apply_owned(serde_json::from_slice::<Entry>(&logged).unwrap());
    assert!(outcomes[0].is_ok(), "{outcomes:?}");
}

fn object(api_version: &str, kind: &str, number: usize, mut document: Value) -> Box<Object> {
    (document["apiVersion"], document["kind"]) = (api_version.into(), kind.into());
    let metadata = &mut document["metadata"];
    metadata["uid"] = format!("{number:036}").into();
    if metadata["name"].is_null() {
        (metadata["namespace"], metadata["name"]) = ("default".into(), format!("shop-{number}").into());
        metadata["labels"] = json!({"app": format!("shop-{}", number % 20), "tier": "web"});
    }
    Box::new(Object::from_value(document).unwrap())
}

#[test]
fn a_replica_that_is_created_bound_and_started() {
    let bytes = bytes_each(1000, |state, number| {
        let probe = json!({"httpGet": {"path": "/health", "port": 8080}});
        let env = Value::from_iter(
            (0..8).map(|index| json!({"name": format!("SETTING_{index}"), "value": "text"})),
        );
        let container = json!({
            "name": "main", "image": format!("shop-{}:1", number % 20), "env": env, "ports": [{"containerPort": 8080}],
            "livenessProbe": probe, "readinessProbe": probe, "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}},
        });
        let conditions = ["PodScheduled", "Initialized", "ContainersReady", "Ready"]
            .map(|name| json!({"type": name, "status": "True"}));
        let status = json!({
            "phase": "Running", "podIP": "10.64.0.2", "hostIP": "10.0.0.2", "conditions": conditions,
            "containerStatuses": [{"name": "main", "ready": true, "containerID": format!("docker://{number:064}")}],
        });
        let pod = |document| object("v1", "Pod", number, document);
        replicate(
            state,
            Verb::Create(pod(json!({"spec": {"containers": [container]}}))),
        );
        let node = format!("node-{}", number % 50);
        replicate(
            state,
            Verb::Bind {
                pod: ObjectKey::new("default", format!("shop-{number}")),
                node,
            },
        );
        replicate(state, Verb::UpdateStatus(pod(json!({"status": status}))));
    });
    assert_budget("bytes of a pod", bytes, 5500);
}

#[test]
fn a_config_map_of_a_kilobyte_whose_annotation_is_changed() {
    let bytes = bytes_each(1000, |state, number| {
        let version = |version: &str| {
            let fields = json!({"f:data": {"f:app.conf": {}}, "f:metadata": {"f:labels": {"f:app": {}, "f:tier": {}}}});
            let metadata = json!({"annotations": {"version": version}, "managedFields": [{"manager": "helm", "fieldsV1": fields}]});
            object(
                "v1",
                "ConfigMap",
                number,
                json!({"metadata": metadata, "data": {"app.conf": format!("{number:01000}")}}),
            )
        };
        replicate(state, Verb::Create(version("1")));
        replicate(state, Verb::Update(version("2")));
    });
    assert_budget("bytes of a ConfigMap", bytes, 2950);
}

#[test]
fn a_definition_of_a_thousand_fields() {
    let bytes = bytes_each(20, |state, number| {
        let field = |index: usize| {
            let description = format!("Setting {index} of kind {number}. The default suits most clusters.");
            (
                format!("setting{index}"),
                json!({"type": "string", "description": description}),
            )
        };
        let schema = json!({"type": "object", "properties": Map::from_iter((0..1000).map(field))});
        let plural = format!("toy{number}s");
        let document = json!({
            "metadata": {"name": format!("{plural}.example.com")},
            "spec": {
                "group": "example.com", "scope": "Namespaced", "names": {"kind": format!("Toy{number}"), "plural": plural, "singular": format!("toy{number}")},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
            },
        });
        replicate(
            state,
            Verb::Create(object(
                "apiextensions.k8s.io/v1",
                "CustomResourceDefinition",
                number,
                document,
            )),
        );
    });
    assert_budget("bytes of a definition", bytes, 13_000);
}
