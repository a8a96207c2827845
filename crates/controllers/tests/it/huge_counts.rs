//! Counts in a spec cost only as much as the pods that exist.

use skep_api::{Condition, Deployment, Job, Kind, ReplicaSet, StatefulSet, SuccessPolicy, SuccessPolicyRule};
use skep_state::Propagation;
use skep_test_kit::{deployment, job, node, replica_set, stateful_set};

use crate::sim::Sim;

/// A node for 10 pods; a workload gets 5 more.
fn small() -> Sim {
    let mut sim = Sim::empty();
    sim.settings.excess_pods_max = 5;
    sim.create(node("a").pods(10));
    sim
}

#[test]
fn a_workload_stops_at_what_the_nodes_hold_reports_it_and_grows_with_them() {
    let most = i32::MAX;
    for workload in [
        replica_set("web", most).object(),
        stateful_set("web", most).parallel().start(7).object(),
        job("web").size(most, most).object(),
        job("web").size(most, 100_000).indexed().object(),
    ] {
        let mut sim = small();
        let kind = workload.kind();
        sim.create(workload);
        sim.advance(30);
        assert_eq!(sim.pods().len(), 15, "{kind}");
        let conditions = match kind {
            Kind::ReplicaSet => sim.get::<ReplicaSet>("web").status.conditions,
            Kind::StatefulSet => sim.get::<StatefulSet>("web").status.conditions,
            _ => sim.get::<Job>("web").status.conditions,
        };
        assert_eq!(
            Condition::find(&conditions, "ReplicaFailure").unwrap().message,
            "the nodes hold 10 pods in all, and a workload gets at most 5 more: ask for fewer pods, or add nodes"
        );
        sim.create(node("b").pods(10));
        sim.new_leader();
        sim.advance(30);
        assert_eq!(sim.pods().len(), 25, "{kind}");
    }
}

#[test]
fn a_deployment_of_the_largest_size_rolls_scales_and_is_deleted() {
    let mut sim = small();
    sim.create(deployment("web", i32::MAX).rolling(i32::MAX, "100%"));
    sim.advance(5);
    sim.edit::<Deployment>("web", |web| {
        web.spec.template.spec.containers[0].image = "v2".to_owned();
    });
    sim.advance(5);
    let mut stray = replica_set("stray", i32::MAX)
        .label("app", "web")
        .owned_by(&sim.get::<Deployment>("web"))
        .build();
    stray.spec.template.spec.containers[0].image = "v0".to_owned();
    sim.create(stray);
    sim.advance(5);
    sim.edit::<Deployment>("web", |web| web.spec.replicas = 2);
    sim.advance(30);
    assert_eq!(sim.pods().len(), 2);
    sim.delete::<Deployment>("web", Propagation::Foreground);
    sim.advance(5);
    assert_eq!(sim.pods().len(), 0);
}

#[test]
fn a_success_policy_over_all_indexes_is_met_by_its_count() {
    let rules = vec![SuccessPolicyRule {
        succeeded_indexes: "1-2147483646".to_owned(),
        succeeded_count: Some(2),
    }];
    let mut sim = small();
    let wide = job("wide").size(i32::MAX, 1).indexed().image("exits:0");
    sim.create(wide.with(|spec| spec.success_policy = Some(SuccessPolicy { rules })));
    sim.advance(30);
    let job = sim.get::<Job>("wide");
    assert_eq!(
        (job.end().unwrap().reason.as_str(), job.status.succeeded),
        ("SuccessPolicy", 3)
    );
}

#[test]
fn an_indexed_job_pauses_after_a_failure_without_visiting_each_index() {
    let mut sim = small();
    sim.create(job("wide").size(i32::MAX, 1).indexed().image("exits:1"));
    sim.advance(15);
    assert_eq!(sim.get::<Job>("wide").status.failed, 2);
}
