//! Daemon sets: which nodes have a pod, and how updates go round.

use skep_api::{DaemonSet, Node, Pod, TaintEffect};
use skep_state::Propagation;
use skep_test_kit::{daemon_set, node, pod};

use crate::sim::Sim;

/// The nodes with their pods' images: `a v1, b v1 ending`.
fn pods(sim: &Sim) -> String {
    let reported = |pod: &Pod| {
        let ending = if pod.metadata.is_deleting() { " ending" } else { "" };
        format!("{} {}{ending}", pod.spec.node_name, pod.spec.containers[0].image)
    };
    let mut pods: Vec<String> = sim.pods().into_iter().map(reported).collect();
    pods.sort();
    pods.join(", ")
}

fn set_image(sim: &mut Sim, image: &str) {
    sim.edit::<DaemonSet>("log", |log| {
        log.spec.template.spec.containers[0].image = image.to_owned();
    });
}

#[test]
fn each_node_has_a_pod_as_long_as_it_fits() {
    let mut sim = Sim::new();
    sim.edit::<Node>("c", |node| node.spec.unschedulable = true);
    sim.create(daemon_set("log").image("v1"));
    sim.advance(5);
    assert_eq!(pods(&sim), "a v1, b v1, c v1", "a cordoned node has one, too");
    let revision = sim
        .state
        .list::<skep_api::ControllerRevision>(None)
        .next()
        .unwrap();
    let hash = "controller-revision-hash";
    assert_eq!(
        revision.metadata.labels[hash],
        sim.pods()[0].metadata.labels[hash]
    );
    sim.create(node("d"));
    sim.advance(5);
    assert_eq!(pods(&sim), "a v1, b v1, c v1, d v1");
    let status = sim.get::<DaemonSet>("log").status;
    assert_eq!((status.desired_number_scheduled, status.number_available), (4, 4));
    sim.edit::<DaemonSet>("log", |log| {
        let selector = &mut log.spec.template.spec.node_selector;
        selector.insert("disk".to_owned(), "ssd".to_owned());
    });
    sim.edit::<Node>("b", |node| {
        node.metadata.labels.insert("disk".to_owned(), "ssd".to_owned());
    });
    sim.advance(10);
    assert_eq!(pods(&sim), "b v1");
}

#[test]
fn a_taint_keeps_new_pods_away_or_drives_all_out() {
    let mut sim = Sim::new();
    sim.create(daemon_set("log").image("v1"));
    sim.advance(5);
    let taint = |effect| {
        move |node: &mut Node| {
            node.spec.taints = skep_test_kit::node("x")
                .taint("gpu", "yes", effect)
                .build()
                .spec
                .taints;
        }
    };
    sim.edit::<Node>("a", taint(TaintEffect::NoSchedule));
    sim.edit::<Node>("b", taint(TaintEffect::NoExecute));
    sim.advance(5);
    assert_eq!(pods(&sim), "a v1, c v1");
    let status = sim.get::<DaemonSet>("log").status;
    assert_eq!(
        (status.desired_number_scheduled, status.number_misscheduled),
        (1, 1)
    );
}

#[test]
fn a_pod_that_does_not_fit_counts_for_its_node() {
    let mut sim = Sim::empty();
    sim.create(node("a").cpu("1"));
    sim.create(pod("full").cpu("1").node("a").ready());
    sim.create(daemon_set("log").image("v1").cpu("500m"));
    sim.advance(600);
    assert_eq!(sim.pods().len(), 2);
    sim.delete::<Pod>("full", Propagation::Background);
    sim.advance(10);
    assert_eq!(pods(&sim), "a v1");
    sim.delete::<Node>("a", Propagation::Background);
    sim.advance(600);
    assert_eq!(sim.pods().len(), 0);
}

#[test]
fn an_update_goes_from_node_to_node() {
    let mut sim = Sim::new();
    sim.create(daemon_set("log").image("v1"));
    sim.advance(5);
    set_image(&mut sim, "v2");
    sim.settle();
    assert_eq!(pods(&sim), "a v1 ending, b v1, c v1");
    sim.advance(15);
    assert_eq!(pods(&sim), "a v2, b v2, c v2");
    set_image(&mut sim, "unready");
    sim.advance(60);
    assert_eq!(
        pods(&sim),
        "a unready, b v2, c v2",
        "a broken update stops at the first node"
    );
    set_image(&mut sim, "v2");
    sim.advance(15);
    assert_eq!(pods(&sim), "a v2, b v2, c v2");
}

#[test]
fn with_surge_the_new_pod_is_ready_before_the_old_one_ends() {
    let mut sim = Sim::new();
    sim.create(daemon_set("log").image("v1").rolling(1, 0));
    sim.advance(5);
    let before: Vec<String> = sim.pods().iter().map(|pod| pod.metadata.uid.clone()).collect();
    sim.invariant = Some(Box::new(|state| {
        let mut nodes: Vec<&str> = state
            .list::<Pod>(None)
            .filter(|pod| pod.is_ready() && !pod.metadata.is_deleting())
            .map(|pod| pod.spec.node_name.as_str())
            .collect();
        nodes.dedup();
        nodes.sort_unstable();
        nodes.dedup();
        assert_eq!(nodes, ["a", "b", "c"]);
    }));
    set_image(&mut sim, "unready");
    sim.advance(30);
    assert_eq!(pods(&sim), "a unready, a v1, b v1, c v1");
    set_image(&mut sim, "v1");
    sim.advance(10);
    let after: Vec<String> = sim.pods().iter().map(|pod| pod.metadata.uid.clone()).collect();
    assert_eq!(after, before, "going back restarts nothing");
    set_image(&mut sim, "v2");
    sim.advance(30);
    assert_eq!(pods(&sim), "a v2, b v2, c v2");
}

#[test]
fn a_dead_node_does_not_stop_an_update() {
    let mut sim = Sim::new();
    sim.create(daemon_set("log").image("v1"));
    sim.advance(5);
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(120);
    set_image(&mut sim, "v2");
    sim.advance(30);
    assert_eq!(pods(&sim), "a v1, b v2, c v2");
    let status = sim.get::<DaemonSet>("log").status;
    assert_eq!((status.desired_number_scheduled, status.number_available), (2, 2));
}

#[test]
fn on_delete_leaves_the_update_to_people() {
    let mut sim = Sim::new();
    sim.create(daemon_set("log").image("v1").on_delete());
    sim.advance(5);
    set_image(&mut sim, "v2");
    sim.advance(10);
    assert_eq!(pods(&sim), "a v1, b v1, c v1");
    let on_b = sim.state.pods_on("b").next().unwrap().metadata.name.clone();
    sim.delete::<Pod>(&on_b, Propagation::Background);
    sim.advance(10);
    assert_eq!(pods(&sim), "a v1, b v2, c v1");
}

#[test]
fn a_higher_min_ready_seconds_does_not_replace_all_pods_at_once() {
    let mut sim = Sim::new();
    sim.create(daemon_set("log").image("v1"));
    sim.advance(5);
    sim.edit::<DaemonSet>("log", |log| log.spec.min_ready_seconds = 300);
    set_image(&mut sim, "broken");
    sim.advance(400);
    assert_eq!(pods(&sim), "a broken, b v1, c v1");
}
