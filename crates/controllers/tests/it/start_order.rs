//! Scheduling gates that wait for other services of a stack.

use skep_api::{Pod, PodSchedulingGate, stack::SERVICE};
use skep_test_kit::{job, pod};

use crate::sim::Sim;

fn waiting_for(gates: &[&str]) -> Sim {
    let mut web = pod("web").build();
    let gates = gates.iter().map(|name| PodSchedulingGate {
        name: (*name).to_owned(),
    });
    web.spec.scheduling_gates = gates.collect();
    let mut sim = Sim::new();
    sim.create(web);
    sim
}

fn gates_later(sim: &mut Sim) -> Vec<String> {
    sim.advance(10);
    let web = sim.get::<Pod>("web");
    web.spec
        .scheduling_gates
        .iter()
        .map(|gate| gate.name.clone())
        .collect()
}

#[test]
fn a_pod_starts_once_its_dependency_is_healthy() {
    let mut sim = waiting_for(&["started.skep.io/db", "healthy.skep.io/db"]);
    sim.create(pod("db-0").label(SERVICE, "db").image("broken"));
    assert_eq!(gates_later(&mut sim).len(), 2);
    sim.create(pod("db-1").label(SERVICE, "db").image("unready"));
    assert_eq!(gates_later(&mut sim), ["healthy.skep.io/db"]);
    sim.new_leader();
    sim.create(pod("db-2").label(SERVICE, "db"));
    assert!(gates_later(&mut sim).is_empty());
    assert!(sim.get::<Pod>("web").is_ready());
}

#[test]
fn failed_jobs_open_no_gate_and_foreign_gates_stay() {
    let mut sim = waiting_for(&[
        "completed.skep.io/good",
        "completed.skep.io/bad",
        "example.com/good",
    ]);
    sim.create(job("good").label(SERVICE, "good").image("exits:0"));
    sim.create(job("bad").label(SERVICE, "bad").image("exits:1"));
    assert_eq!(
        gates_later(&mut sim),
        ["completed.skep.io/bad", "example.com/good"]
    );
}
