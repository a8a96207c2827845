//! Which pods follow a HostDevice to another node, and when.

use skep_api::{HostDevice, Node, Quantity};

use crate::sim::{Sim, manifest};

const SCALE: &str = "device.skep.io/scale";
const SPEC: &str = "containers: [{name: a, image: a, resources: {limits: {device.skep.io/scale: 1}}}]";

/// `None` is the report of an agent that has just started.
fn report(sim: &mut Sim, node: &str, count: Option<i64>) {
    sim.status::<Node>(node, |node| {
        node.status.allocatable.remove(SCALE);
        node.status
            .allocatable
            .extend(count.map(|count| (SCALE.to_owned(), Quantity::from_units(count))));
    });
    sim.advance(60);
}

fn with_scale_on_a(workload: &str) -> Sim {
    let mut sim = Sim::new();
    sim.create(manifest("{apiVersion: skep.io/v1, kind: HostDevice, metadata: {name: scale}, spec: {serial: A7, namespaces: ['*']}}"));
    sim.create(manifest(workload));
    report(&mut sim, "a", Some(1));
    sim
}

fn nodes(sim: &Sim) -> Vec<&str> {
    sim.pods()
        .into_iter()
        .map(|pod| pod.spec.node_name.as_str())
        .collect()
}

#[test]
fn a_pod_moves_once_its_node_has_lost_the_device_and_another_takes_it() {
    for kind in ["Deployment", "StatefulSet"] {
        let mut sim = with_scale_on_a(&format!(
            "{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: reader, namespace: default}},
              spec: {{selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}}, spec: {{{SPEC}}}}}}}}}"
        ));
        report(&mut sim, "b", Some(1));
        report(&mut sim, "a", None);
        assert_eq!(nodes(&sim), ["a"]);
        sim.edit::<Node>("b", |node| node.spec.unschedulable = true);
        report(&mut sim, "a", Some(0));
        assert_eq!(nodes(&sim), ["a"]);
        sim.edit::<Node>("b", |node| node.spec.unschedulable = false);
        sim.advance(60);
        assert_eq!(nodes(&sim), ["b"]);
        assert_eq!(sim.get::<HostDevice>("scale").status.nodes, ["b"]);
    }
}

#[test]
fn a_pod_that_nobody_would_replace_stays() {
    let mut sim = with_scale_on_a(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: reader, namespace: default}}, spec: {{{SPEC}}}}}"
    ));
    report(&mut sim, "a", Some(0));
    report(&mut sim, "b", Some(1));
    assert_eq!(nodes(&sim), ["a"]);
}
