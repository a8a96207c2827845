//! Owner references that cannot be resolved, cross namespaces, or form cycles.

use serde_json::{Value, json};
use skep_api::{
    ConfigMap, Deployment, Job, Kind, Namespace, Object, OwnerReference, Pod, PodDisruptionBudget,
    ReplicaSet, Resource, Secret,
    admit::{Validation, decode},
};
use skep_controllers::topmost_owner;
use skep_state::Propagation;
use skep_test_kit::{config_map, deployment, job, namespace, pod, replica_set, secret};

use crate::sim::Sim;

fn object(document: Value) -> Object {
    decode(document, Validation::Strict).unwrap().object
}

fn budget(owners: &[OwnerReference]) -> Object {
    object(json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": { "name": "web", "ownerReferences": owners },
        "spec": { "maxUnavailable": 1, "selector": { "matchLabels": { "app": "web" } } },
    }))
}

fn reference<K: Resource>(sim: &Sim, name: &str) -> OwnerReference {
    OwnerReference::controller_of(K::KIND, sim.get::<K>(name).meta())
}

#[test]
fn a_replica_set_that_owns_itself_is_the_topmost_owner_of_its_pods() {
    let mut sim = Sim::new();
    sim.create(replica_set("web", 2));
    let itself = reference::<ReplicaSet>(&sim, "web");
    sim.edit::<ReplicaSet>("web", |set| set.metadata.owner_references = vec![itself]);
    sim.create(budget(&[]));
    sim.advance(5);
    assert_eq!(sim.get::<PodDisruptionBudget>("web").status.expected_pods, 2);
    assert_eq!(topmost_owner(&sim.state, sim.pods()[0]).0, Kind::ReplicaSet);
}

#[test]
fn a_cluster_scoped_object_is_never_collected_for_a_namespaced_owner() {
    for propagation in [Propagation::Background, Propagation::Foreground] {
        let mut sim = Sim::new();
        sim.create(config_map("owner"));
        sim.create(namespace("data").owned_by(&sim.get::<ConfigMap>("owner")));
        sim.settle();
        sim.delete::<ConfigMap>("owner", propagation);
        sim.settle();
        assert!(sim.find::<ConfigMap>("owner").is_none());
        assert!(!sim.get::<Namespace>("data").metadata.is_deleting());
    }
}

#[test]
fn an_owner_of_an_unknown_kind_is_gone_only_once_the_kind_is_served() {
    let mut sim = Sim::new();
    let mut password = secret("password").build();
    password.metadata.owner_references = vec![OwnerReference {
        api_version: "example.com/v1".to_owned(),
        kind: "Database".to_owned(),
        name: "orders".to_owned(),
        uid: "of-another-cluster".to_owned(),
        ..OwnerReference::default()
    }];
    sim.create(password);
    sim.settle();
    assert!(sim.find::<Secret>("password").is_some());
    sim.create(object(json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": "databases.example.com" },
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": { "kind": "Database", "plural": "databases" },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": { "openAPIV3Schema": { "type": "object" } } }],
        },
    })));
    sim.settle();
    assert!(sim.find::<Secret>("password").is_none());
}

#[test]
fn foreground_deletion_ends_in_a_cycle_of_any_length() {
    for length in [1, 2, 3, 20] {
        let mut sim = Sim::new();
        let name = |index: usize| format!("link-{}", index % length);
        (0..length).for_each(|index| sim.create(config_map(&name(index))));
        for index in 0..length {
            let next = reference::<ConfigMap>(&sim, &name(index + 1));
            sim.edit::<ConfigMap>(&name(index), |map| map.metadata.owner_references = vec![next]);
        }
        sim.delete::<ConfigMap>("link-0", Propagation::Foreground);
        sim.settle();
        assert_eq!(sim.state.count(Kind::ConfigMap), 0, "{length}");
    }
}

#[test]
fn a_pod_of_another_namespace_neither_fails_a_job_nor_blocks_its_deletion() {
    let mut sim = Sim::new();
    sim.create(namespace("other"));
    sim.create(job("sum"));
    sim.advance(5);
    let mut foreign = Pod::clone(sim.pods()[0]);
    foreign.metadata.namespace = "other".to_owned();
    foreign.spec.node_name.clear();
    foreign.metadata.finalizers.push("example.com/hold".to_owned());
    foreign.status = pod("failed").failed(1).build().status;
    sim.create(foreign);
    sim.advance(5);
    assert_eq!(sim.get::<Job>("sum").status.failed, 0);
    sim.delete::<Job>("sum", Propagation::Foreground);
    sim.advance(5);
    assert!(sim.find::<Job>("sum").is_none());
}

#[test]
fn a_budget_that_a_user_ties_to_a_workload_is_not_taken_for_a_tiers() {
    let mut sim = Sim::new();
    sim.create(deployment("web", 2));
    sim.create(budget(&[reference::<Deployment>(&sim, "web")]));
    sim.advance(5);
    assert_eq!(sim.get::<PodDisruptionBudget>("web").status.expected_pods, 2);
}
