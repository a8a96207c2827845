//! ReplicationControllers do what replica sets do, under their own name.

use skep_api::{Condition, Pod, PodDisruptionBudget, ReplicationController as Controller};
use skep_controllers::replaceable;
use skep_state::Propagation;
use skep_test_kit::pod;

use crate::sim::{Sim, manifest};

fn web(sim: &mut Sim, replicas: i32) {
    sim.create(manifest(&format!(
        "{{apiVersion: v1, kind: ReplicationController, metadata: {{name: web}}, spec: {{replicas: {replicas},
        template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: c, image: web}}]}}}}}}}}"
    )));
    sim.advance(5);
}

fn owned(sim: &Sim) -> usize {
    let is_owned = |pod: &&Pod| {
        pod.metadata
            .controller()
            .is_some_and(|owner| owner.kind == "ReplicationController")
    };
    sim.pods().into_iter().filter(is_owned).count()
}

#[test]
fn pods_are_adopted_created_released_and_collected() {
    let mut sim = Sim::new();
    sim.create(pod("stray").label("app", "web").node("a").ready());
    web(&mut sim, 3);
    assert_eq!((owned(&sim), sim.pods().len()), (3, 3));
    assert_eq!(sim.get::<Controller>("web").status.available_replicas, 3);
    assert!(
        replaceable(&sim.state, &sim.get("stray")).is_some(),
        "a drain starts its replacement first"
    );
    let created = sim
        .notes
        .iter()
        .find(|note| note.reason == "SuccessfulCreate")
        .unwrap();
    assert_eq!(
        (&*created.regarding.kind, &*created.component),
        ("ReplicationController", "replication-controller")
    );

    sim.edit::<Controller>("web", |web| {
        web.spec.selector.insert("version".into(), "2".into());
        web.spec.template.metadata.labels = web.spec.selector.clone();
    });
    sim.advance(5);
    assert_eq!(
        (owned(&sim), sim.pods().len()),
        (3, 6),
        "another selector releases the old pods"
    );

    sim.delete::<Controller>("web", Propagation::Background);
    sim.advance(60);
    assert_eq!((owned(&sim), sim.pods().len()), (0, 3));
}

#[test]
fn quotas_and_disruption_budgets_count_it() {
    let mut sim = Sim::new();
    sim.create(manifest(
        "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {pods: 2, replicationcontrollers: 1}}}",
    ));
    sim.create(manifest(
        "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: b},
        spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}}",
    ));
    web(&mut sim, 3);
    let fails =
        |sim: &Sim| Condition::is_true(&sim.get::<Controller>("web").status.conditions, "ReplicaFailure");
    assert!(fails(&sim));
    assert_eq!(sim.get::<PodDisruptionBudget>("b").status.expected_pods, 3);
    assert_eq!(
        sim.get::<skep_api::ResourceQuota>("q").status.used["replicationcontrollers"].units(),
        1
    );
    sim.edit::<Controller>("web", |web| web.spec.replicas = 2);
    sim.advance(5);
    assert!(!fails(&sim));
}
