//! Objects as protobuf.

use std::collections::BTreeSet;

use expect_test::expect;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use serde_json::{Value, json};
use skep_api::{Kind, Object, convert};
use skep_server_rest::protobuf::{
    DecodeError, decode, encode, remove_extensions, restore_extensions, supports,
};

use crate::arbitrary::objects;

/// The request body of `kubectl create deployment web --image=web:1 --replicas=0 --port=80`, version 1.34.
const DEPLOYMENT: &[u8] = include_bytes!("../../../../fuzz/seeds/protobuf/deployment");

fn kinds() -> impl Iterator<Item = Kind> {
    Kind::ALL
        .into_iter()
        .filter(|kind| supports(kind.api_version(), kind.as_str()))
}

fn round_trip(document: &Value) -> Result<Value, DecodeError> {
    let text = |name| document.get(name).and_then(Value::as_str).unwrap();
    decode(&encode(text("apiVersion"), text("kind"), document).unwrap())
}

/// The paths at which `new` lacks a value of `old` or has another.
fn lost(old: &Value, new: &Value, path: &str) -> BTreeSet<String> {
    match (old, new) {
        (Value::Object(old), Value::Object(_)) => old
            .iter()
            .flat_map(|(name, old)| lost(old, &new[name], &format!("{path}.{name}")))
            .collect(),
        (Value::Array(old), Value::Array(_)) => old
            .iter()
            .enumerate()
            .flat_map(|(index, old)| lost(old, &new[index], path))
            .collect(),
        _ => (old != new).then(|| path.to_owned()).into_iter().collect(),
    }
}

fn differences(one: &Value, other: &Value) -> BTreeSet<String> {
    let kind = one["kind"].as_str().unwrap();
    &lost(one, other, kind) | &lost(other, one, kind)
}

#[test]
fn all_kinds_of_kubernetes_itself_have_an_encoding() {
    let without = Kind::ALL
        .into_iter()
        .filter(|kind| !supports(kind.api_version(), kind.as_str()));
    assert_eq!(
        without.map(Kind::group).collect::<BTreeSet<_>>(),
        ["cert-manager.io", "skep.io", "snapshot.storage.k8s.io"].into()
    );
}

#[test]
fn any_object_is_the_same_as_json_grpc_and_protobuf() {
    let mut runner = TestRunner::deterministic();
    let mut changed = BTreeSet::new();
    for kind in kinds() {
        let objects = objects(kind, false);
        for _ in 0..64 {
            let object = objects.new_tree(&mut runner).unwrap().current();
            let json: Value = serde_json::from_slice(&serde_json::to_vec(&object).unwrap()).unwrap();
            let grpc = convert::value_from_struct(convert::to_struct(&object));
            // gRPC has managed fields on request only.
            changed.extend(
                differences(&json, &grpc)
                    .into_iter()
                    .filter(|path| !path.ends_with(".managedFields")),
            );
            let mut read = decode(&encode(kind.api_version(), kind.as_str(), &object).unwrap()).unwrap();
            restore_extensions(&mut read, &json);
            let read = Object::from_value(read).unwrap().to_value();
            changed.extend(differences(&json, &read));
        }
    }
    assert_eq!(changed, BTreeSet::new());
}

#[test]
fn the_fields_that_skep_adds_are_removed_at_any_depth_and_restored() {
    let node = |status| json!({"apiVersion": "v1", "kind": "Node", "metadata": {"labels": {"a": "b"}}, "status": status});
    let stored =
        node(json!({"storageDrivers": ["x"], "conditions": [{"type": "Ready", "observedGeneration": 2}]}));
    let mut shown = stored.clone();
    remove_extensions(&mut shown);
    assert_eq!(shown, node(json!({"conditions": [{"type": "Ready"}]})));
    restore_extensions(&mut shown, &stored);
    assert_eq!(shown, stored);
}

#[test]
fn only_the_fields_that_skep_adds_need_restoring() {
    let mut runner = TestRunner::deterministic();
    let mut paths = BTreeSet::new();
    for kind in kinds() {
        let objects = objects(kind, true);
        for _ in 0..6 {
            let json = objects.new_tree(&mut runner).unwrap().current().to_value();
            paths.extend(lost(&json, &round_trip(&json).unwrap(), kind.as_str()));
        }
    }
    // Templates repeat the fields of pods. In skep all conditions share one type, and so do the foreign sources of pods and volumes.
    let shared = [
        ".template.spec.",
        ".conditions.last",
        ".conditions.observedGeneration",
    ];
    let is_of_volumes = |path: &str| path.starts_with("Pod.spec.volumes.") && path.ends_with("amespace");
    paths.retain(|path| !shared.iter().any(|part| path.contains(part)) && !is_of_volumes(path));
    expect![[r#"
        CronJob.status.observedSchedule
        CronJob.status.scheduledFrom
        DaemonSet.status.rollout
        Deployment.status.rollout
        HorizontalPodAutoscaler.status.explanation
        HorizontalPodAutoscaler.status.windowMinReplicas
        Ingress.status.loadBalancer.ingress.ipMode
        Job.status.failuresInARow
        Job.status.ignoredFailures
        Job.status.lastFailureTime
        Job.status.retriedIndexes
        Node.spec.additionalPodCIDRs
        Node.status.csiDrivers
        Node.status.engine
        Node.status.ingress
        Node.status.loadBalancerIPs
        Node.status.nodeInfo.providerID
        Node.status.nodeInfo.wakeOnLanAddress
        Node.status.storageDrivers
        Node.status.upgrade
        PersistentVolume.status.capacity
        PersistentVolume.status.data
        PersistentVolume.status.error
        PersistentVolume.status.limit
        PersistentVolume.status.replication
        Pod.spec.containers.targetContainerName
        Pod.spec.initContainers.targetContainerName
        ReplicationController.status.terminatingReplicas
        ResourceQuota.status.conditions
        StatefulSet.status.rollout
        ValidatingWebhookConfiguration.webhooks.reinvocationPolicy"#]]
    .assert_eq(&Vec::from_iter(paths).join("\n"));
}

#[test]
fn restored_fields_follow_their_items_and_go_with_removed_parts() {
    let pod = |spec| json!({ "apiVersion": "v1", "kind": "Pod", "spec": spec });
    let stored = pod(json!({
        "hostname": "removed",
        "affinity": { "own": 0 },
        "containers": [{ "name": "a", "own": 1 }, { "name": "b", "resources": { "own": 2 } }],
    }));
    let mut update = pod(json!({ "containers": [{ "name": "b" }, { "name": "c" }] }));
    restore_extensions(&mut update, &stored);
    assert_eq!(
        update,
        pod(json!({ "containers": [{ "name": "b", "resources": { "own": 2 } }, { "name": "c" }] }))
    );
}

#[test]
fn of_the_zeros_that_go_writes_only_those_of_pointers_count() {
    let labels = json!({ "app": "web" });
    let container = json!({ "name": "web", "image": "web:1", "ports": [{ "containerPort": 80 }] });
    let expected = json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": { "name": "web", "labels": labels },
        "spec": {
            "replicas": 0,
            "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": { "containers": [container] } },
        },
    });
    assert_eq!(decode(DEPLOYMENT), Ok(expected));
}

#[test]
fn empty_items_microseconds_and_wrapped_lists_survive() {
    for document in [
        json!({ "apiVersion": "v1", "kind": "Secret", "data": { "empty": "" } }),
        json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "rules": [{ "apiGroups": [""] }] }),
        json!({ "apiVersion": "apps/v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0 }),
        json!({ "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": { "renewTime": "2031-02-03T04:05:06.000070Z" } }),
        json!({ "apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": { "extra": { "a": ["b"], "c": [] } } }),
    ] {
        assert_eq!(round_trip(&document), Ok(document));
    }
}

#[test]
fn a_bad_body_is_refused_with_its_fault() {
    let deep = (0..70).fold(json!({}), |schema, _| json!({ "not": schema }));
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "spec": { "versions": [{ "schema": { "openAPIV3Schema": deep } }] },
    });
    let refusals = [
        decode(&DEPLOYMENT[..90]),
        decode(b"k8s\0\x0a\x09\x0a\x02v1\x12\x03Pot"),
        decode(b"k8s\0\x0a\x09\x0a\x02v1\x12\x03Pod\x12\x04\x0a\x02\x08\x01"),
        round_trip(&definition),
    ];
    expect![[r#"
        the body is not Kubernetes' protobuf: expected `k8s\0` and a runtime.Unknown message
        kind "Pot" of "v1" has no protobuf encoding: send application/json
        body.metadata.name: the protobuf value is truncated or of the wrong type
        the body has messages nested deeper than 60"#]]
    .assert_eq(&refusals.map(|result| result.unwrap_err().to_string()).join("\n"));
}

#[test]
fn an_eviction_of_the_beta_version_is_read_as_the_cluster_autoscaler_sends_it() {
    let eviction = json!({
        "apiVersion": "policy/v1beta1", "kind": "Eviction", "metadata": { "name": "web" }, "deleteOptions": { "gracePeriodSeconds": 30 },
    });
    assert_eq!(round_trip(&eviction), Ok(eviction));
}
