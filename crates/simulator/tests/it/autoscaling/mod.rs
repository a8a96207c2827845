//! The autoscalers with the real controllers and scheduler, in simulated time.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod nodes;
mod pods;

use skep_simulator::{Scenario, Simulation};

/// `fields` are those of the scenario, in YAML's flow style.
fn scenario(fields: &str, documents: &[&str]) -> Scenario {
    Scenario::read(&format!(
        "{{apiVersion: skep.io/v1, kind: Scenario, {fields}}}\n---\n{}",
        documents.join("\n---\n")
    ))
    .unwrap()
}

fn play(scenario: Scenario) -> Simulation {
    let mut simulation = Simulation::new(scenario, None).unwrap();
    simulation.run(|_| {}).unwrap();
    simulation
}

/// `spec` adds fields to the pods' spec.
fn deployment(name: &str, replicas: u32, cpu: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{replicas: {replicas}, \
         selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{annotations: {{}}, labels: {{app: {name}}}}}, \
         spec: {{containers: [{{name: main, image: 'app:1', resources: {{requests: {{cpu: '{cpu}', memory: 100Mi}}}}}}], {spec}}}}}}}}}"
    )
}

#[test]
fn the_example_runs_its_queue_on_spot_nodes_and_gives_them_back() {
    let mut scenario = Scenario::read(include_str!("../../../../../examples/sim/autoscaling.yaml")).unwrap();
    scenario.duration.0 /= 8;
    let report = play(scenario).report();
    assert_eq!(
        report.scaling.autoscalers["default/worker"].sizes,
        [1, 0, 4, 8, 16, 20, 3, 0]
    );
    assert!(!report.pools.contains_key("spot-pool"), "{report}");
    assert_eq!(report.scaling.costs["spot-pool"].peak_nodes, 5);
    assert!(
        (report.scaling.costs["general-pool"].cost - 4.0 * 3.0 * 0.17).abs() < 0.01,
        "{report}"
    );
}
