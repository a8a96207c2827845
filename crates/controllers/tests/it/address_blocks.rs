//! Additional blocks of pod addresses: when a node gets one, and when it gives one back.

use std::ops::Range;

use skep_api::{
    Node, Pod,
    well_known::{AGENT_FORMAT, POD_NETWORK},
};
use skep_state::Propagation;
use skep_test_kit::{node, pod};

use crate::sim::Sim;

/// Node `a`, in a range whose blocks have 29 addresses.
fn cluster(range: &str) -> Sim {
    let mut sim = Sim::empty();
    sim.settings.cluster_cidr = range.parse().unwrap();
    sim.settings.node_cidr_prefix = 27;
    sim.create(node("a").pods(1000));
    sim.settle();
    sim
}

fn bind(sim: &mut Sim, numbers: Range<u32>) {
    for number in numbers {
        sim.create(pod(&format!("p{number}")).node("a"));
    }
    sim.settle();
}

fn blocks(sim: &Sim, name: &str) -> Vec<String> {
    sim.get::<Node>(name)
        .pod_blocks()
        .map(|block| block.to_string())
        .collect()
}

fn has_warned(sim: &Sim, words: &str) -> bool {
    sim.notes.iter().any(|note| note.message.contains(words))
}

#[test]
fn a_nearly_full_node_gets_another_block() {
    let mut sim = cluster("10.1.0.0/24");
    bind(&mut sim, 0..13);
    assert_eq!(blocks(&sim, "a"), ["10.1.0.0/27"]);
    bind(&mut sim, 13..14);
    assert_eq!(blocks(&sim, "a"), ["10.1.0.0/27", "10.1.0.224/27"]);
    assert_eq!(sim.get::<Node>("a").spec.pod_cidrs, ["10.1.0.0/27"]);
}

#[test]
fn the_last_block_goes_to_a_joining_node_before_a_full_one() {
    let mut sim = cluster("10.1.0.0/26");
    bind(&mut sim, 0..28);
    sim.create(node("b").pods(10));
    bind(&mut sim, 28..29);
    assert_eq!(blocks(&sim, "b"), ["10.1.0.32/27"]);
    assert!(has_warned(&sim, "no block of 10.1.0.0/26 is left"));

    sim.delete::<Node>("b", Propagation::Background);
    sim.settle();
    assert_eq!(blocks(&sim, "a"), ["10.1.0.0/27", "10.1.0.32/27"]);
    assert!(sim.get::<Node>("a").spec.taints.is_empty());
}

#[test]
fn an_older_agent_and_the_engines_network_hold_a_block_back() {
    for (name, key, value, words) in [
        ("b", AGENT_FORMAT, "17", "node b is too old"),
        ("a", POD_NETWORK, "engine", "--pod-network engine"),
    ] {
        let mut sim = cluster("10.1.0.0/24");
        sim.create(node("b"));
        sim.edit::<Node>(name, |node| {
            node.metadata.annotations.insert(key.to_owned(), value.to_owned());
        });
        bind(&mut sim, 0..29);
        assert_eq!(blocks(&sim, "a").len(), 1);
        assert!(has_warned(&sim, words));

        sim.edit::<Node>(name, |node| node.metadata.annotations.clear());
        sim.settle();
        assert_eq!(blocks(&sim, "a").len(), 2);
    }
}

#[test]
fn a_returning_node_has_its_blocks_until_their_pods_are_gone() {
    let mut sim = Sim::empty();
    for (name, address) in [("far", "10.244.255.2"), ("near", "10.244.3.2")] {
        sim.create(pod(name).node("a").ready().ip(address));
    }
    sim.create(node("a").pods(1000));
    sim.settle();
    assert_eq!(blocks(&sim, "a"), ["10.244.3.0/24", "10.244.255.0/24"]);

    bind(&mut sim, 0..1);
    sim.delete::<Pod>("far", Propagation::Background);
    sim.advance(60);
    assert_eq!(blocks(&sim, "a").len(), 2, "the address of p0 is not known");
    sim.status::<Pod>("p0", |pod| pod.status.pod_ip = "10.244.3.3".to_owned());
    sim.settle();
    assert_eq!(blocks(&sim, "a"), ["10.244.3.0/24"]);
}
