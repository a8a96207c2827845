//! The state that outlasts the pod of a stack's service: its image's volumes, and its completion.

use serde_json::{Value, json};
use skep_api::{
    Condition, ConditionStatus, Deployment, Kind, PersistentVolume, PersistentVolumeClaim, Pod, ReplicaSet,
    health::Health,
    stack::{COMPLETED, CONTAINER_OPTIONS, IMAGE_VOLUMES, SERVICE, anonymous_claim},
};
use skep_controllers::replaceable;
use skep_state::Propagation;

use crate::sim::{Sim, manifest};

fn service(image: &str, options: &Value) -> Sim {
    let metadata = json!({"labels": {SERVICE: "db"}, "annotations": {CONTAINER_OPTIONS: json!({"db": options}).to_string()}});
    let template = json!({"metadata": metadata, "spec": {"containers": [{"name": "db", "image": image}]}});
    let spec = json!({"selector": {"matchLabels": {SERVICE: "db"}}, "template": template});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "db", "labels": {SERVICE: "db"}}, "spec": spec});
    let mut sim = Sim::new();
    sim.create(manifest(&deployment.to_string()));
    sim.advance(10);
    sim
}

fn first_pod(sim: &Sim) -> String {
    sim.pods()[0].metadata.name.clone()
}

fn report_volume(sim: &mut Sim, pod: &str) {
    let condition = Condition::new(
        IMAGE_VOLUMES,
        ConditionStatus::True,
        "Mounted",
        r#"{"db": ["/state"]}"#,
    );
    sim.status::<Pod>(pod, |pod| pod.status.conditions.push(condition));
    sim.advance(1);
}

fn replace(sim: &mut Sim, pod: &str) {
    sim.delete::<Pod>(pod, Propagation::Background);
    sim.advance(10);
}

fn claims_of_pods(sim: &Sim) -> Vec<String> {
    let claims = sim.pods().into_iter().flat_map(Pod::claims);
    claims.map(|key| key.name).collect()
}

#[test]
fn an_images_volume_goes_to_the_successor_and_not_to_a_further_replica() {
    let mut sim = service("db", &json!({"imageVolumes": "stack"}));
    let first = first_pod(&sim);
    report_volume(&mut sim, &first);
    sim.edit::<Deployment>("db", |db| db.spec.replicas = 2);
    sim.advance(10);
    assert!(claims_of_pods(&sim).is_empty());
    replace(&mut sim, &first);
    assert_eq!(claims_of_pods(&sim), [anonymous_claim("db", "/state")]);
}

#[test]
fn a_drain_starts_no_replacement_beside_a_pod_with_an_images_volume() {
    let mut sim = service("db", &json!({"imageVolumes": "stack"}));
    let starts_first = |sim: &Sim| replaceable(&sim.state, sim.pods()[0]).is_some();
    let first = first_pod(&sim);
    assert!(starts_first(&sim));
    report_volume(&mut sim, &first);
    assert!(!starts_first(&sim));
    replace(&mut sim, &first);
    assert!(sim.pods()[0].is_ready() && !starts_first(&sim));
}

#[test]
fn the_volume_of_one_of_several_replicas_ends_with_its_pod() {
    let mut sim = service("db", &json!({"imageVolumes": "pod"}));
    let first = first_pod(&sim);
    report_volume(&mut sim, &first);
    let volume = sim.state.list::<PersistentVolume>(None).next().unwrap();
    assert_eq!(volume.home(), Some(sim.pods()[0].spec.node_name.as_str()));
    assert_eq!(sim.state.list::<PersistentVolumeClaim>(None).count(), 1);
    replace(&mut sim, &first);
    assert!(claims_of_pods(&sim).is_empty());
    assert_eq!(sim.state.list::<PersistentVolumeClaim>(None).count(), 0);
}

#[test]
fn a_completed_task_runs_again_only_on_request() {
    let mut sim = service("db", &json!({"restart": "never"}));
    let first = first_pod(&sim);
    sim.kubelet.dead.insert(sim.pods()[0].spec.node_name.clone());
    sim.status::<Pod>(&first, |pod| {
        pod.status.container_statuses[0].state =
            serde_json::from_value(json!({"terminated": {"exitCode": 0}})).unwrap();
    });
    sim.advance(1);
    sim.kubelet.dead.clear();
    replace(&mut sim, &first);
    assert_eq!(sim.pods()[0].spec.scheduling_gates[0].name, COMPLETED);

    let set = sim.pods()[0].metadata.controller().unwrap().name.clone();
    sim.edit::<ReplicaSet>(&set, |set| drop(set.metadata.annotations.remove(COMPLETED)));
    sim.advance(10);
    assert!(sim.pods()[0].is_ready());
}

#[test]
fn a_service_that_has_ended_for_good_is_judged_by_its_exit_code() {
    for (restart, code, expected) in [
        ("never", 0, Health::Healthy),
        ("never", 1, Health::Failed),
        ("always", 0, Health::Unavailable),
    ] {
        let mut sim = service("db", &json!({"restart": restart}));
        sim.kubelet.dead.insert(sim.pods()[0].spec.node_name.clone());
        sim.status::<Pod>(&first_pod(&sim), |pod| {
            pod.status
                .conditions
                .retain(|condition| condition.r#type != "Ready");
            pod.status.container_statuses[0].state =
                serde_json::from_value(json!({"terminated": {"exitCode": code}})).unwrap();
        });
        sim.advance(5);
        let workload = sim.state.objects(Kind::Deployment, None).next().unwrap();
        assert_eq!(workload.health(), expected, "{restart} {code}");
    }
}
