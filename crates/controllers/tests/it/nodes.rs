//! Nodes: addresses, taints, and what happens when one is lost.

use std::collections::BTreeSet;

use expect_test::expect;
use skep_api::{Condition, ConditionStatus, Deployment, Node, NodeConditionType, Pod, TaintEffect};
use skep_state::{Change, Propagation};
use skep_test_kit::{deployment, node, pod};

use crate::{moving::Led, sim::Sim};

fn taints(sim: &Sim, name: &str) -> Vec<String> {
    let taints = sim.get::<Node>(name).spec.taints;
    taints
        .iter()
        .map(|taint| format!("{}:{:?}", taint.key.rsplit('/').next().unwrap(), taint.effect))
        .collect()
}

/// The number of pods that are being deleted from a node.
fn leaving(sim: &Sim, node: &str) -> usize {
    let pods = sim.state.pods_on(node);
    pods.filter(|pod| pod.metadata.is_deleting()).count()
}

#[test]
fn every_node_gets_a_block_of_its_own_and_leaves_it_behind() {
    let mut sim = Sim::empty();
    sim.create(node("given").pod_cidr("10.244.1.0/24"));
    for name in ["a", "b", "c"] {
        sim.create(node(name));
    }
    sim.settle();
    let blocks: Vec<String> = ["a", "b", "c"]
        .map(|name| sim.get::<Node>(name).spec.pod_cidr)
        .into();
    assert_eq!(blocks, ["10.244.0.0/24", "10.244.2.0/24", "10.244.3.0/24"]);
    sim.delete::<Node>("b", Propagation::Background);
    sim.create(node("d"));
    sim.settle();
    assert_eq!(sim.get::<Node>("d").spec.pod_cidr, "10.244.2.0/24");
}

#[test]
fn block_larger_than_a_node_s_own_keeps_all_of_its_addresses() {
    let mut sim = Sim::empty();
    sim.create(node("wide").pod_cidr("10.244.0.0/22"));
    sim.create(node("a"));
    sim.settle();
    assert_eq!(sim.get::<Node>("a").spec.pod_cidr, "10.244.4.0/24");
}

#[test]
fn node_without_a_free_block_waits_for_one() {
    let mut sim = Sim::empty();
    sim.settings.cluster_cidr = "10.1.0.0/23".parse().unwrap();
    for name in ["a", "b", "c"] {
        sim.create(node(name));
    }
    let blocks = |sim: &Sim| -> BTreeSet<String> {
        sim.state
            .list::<Node>(None)
            .map(|node| node.spec.pod_cidr.clone())
            .collect()
    };
    sim.settle();
    assert_eq!(
        blocks(&sim),
        ["", "10.1.0.0/24", "10.1.1.0/24"].map(str::to_owned).into()
    );
    sim.delete::<Node>("a", Propagation::Background);
    sim.settle();
    assert_eq!(sim.get::<Node>("c").spec.pod_cidr, "10.1.0.0/24");
    assert_eq!(taints(&sim, "c"), Vec::<String>::new());
}

#[test]
fn a_disk_that_others_have_filled_keeps_no_pod_from_the_only_node() {
    let mut sim = Sim::empty();
    let mut full = node("a")
        .condition(NodeConditionType::DiskPressure, ConditionStatus::True)
        .build();
    for condition in &mut full.status.conditions {
        if condition.r#type == NodeConditionType::DiskPressure {
            skep_api::NodeCondition::DISK_FILLED_BY_OTHERS.clone_into(&mut condition.reason);
        }
    }
    sim.create(full);
    sim.settle();
    assert_eq!(taints(&sim, "a"), ["disk-pressure:PreferNoSchedule"]);
}

#[test]
fn taints_follow_conditions_and_leave_those_of_others() {
    let mut sim = Sim::empty();
    let own = node("a").taint("dedicated", "db", TaintEffect::NoSchedule);
    sim.create(
        own.condition(NodeConditionType::DiskPressure, ConditionStatus::True)
            .cordoned(),
    );
    sim.settle();
    assert_eq!(
        taints(&sim, "a"),
        [
            "dedicated:NoSchedule",
            "disk-pressure:NoSchedule",
            "unschedulable:NoSchedule"
        ]
    );
    sim.edit::<Node>("a", |node| node.spec.unschedulable = false);
    sim.status::<Node>("a", |a| a.status = node("a").not_ready().build().status);
    sim.settle();
    assert_eq!(
        taints(&sim, "a"),
        [
            "dedicated:NoSchedule",
            "not-ready:NoSchedule",
            "not-ready:NoExecute"
        ]
    );
    sim.status::<Node>("a", |a| a.status = node("a").build().status);
    sim.settle();
    assert_eq!(taints(&sim, "a"), ["dedicated:NoSchedule"]);
}

#[test]
fn pods_of_a_lost_node_are_not_ready_and_are_replaced_after_a_while() {
    let mut sim = Sim::new();
    sim.create(deployment("web", 3));
    sim.create(
        pod("patient")
            .node("a")
            .tolerates_for("node.kubernetes.io/unreachable", 300),
    );
    sim.create(pod("faithful").node("a").tolerates(""));
    sim.advance(10);
    sim.transcript();
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(39);
    assert_eq!(taints(&sim, "a"), Vec::<String>::new());
    sim.advance(1);
    assert_eq!(
        taints(&sim, "a"),
        ["unreachable:NoSchedule", "unreachable:NoExecute"]
    );
    for pod in sim.state.pods_on("a") {
        let ready = Condition::find(&pod.status.conditions, "Ready").unwrap();
        assert_eq!(
            (ready.status, ready.reason.as_str()),
            (ConditionStatus::False, "NodeNotReady")
        );
    }
    sim.advance(400);
    expect![[r#"
        50s  | rev 1: 2 of 3 ready
        80s  | rev 1: 2 of 2 ready, 1 ending
        80s  | rev 1: 2 of 3 ready, 1 ending
        82s  | rev 1: 3 of 3 ready, 1 ending
    "#]]
    .assert_eq(&sim.transcript());
    let going: Vec<String> = sim
        .state
        .pods_on("a")
        .map(|pod| format!("{} {}", pod.metadata.is_deleting(), pod.status.reason))
        .collect();
    assert_eq!(
        going.iter().filter(|text| *text == "true NodeLost").count(),
        2,
        "{going:?}"
    );
    assert!(!sim.get::<Pod>("faithful").metadata.is_deleting());
    assert_eq!(sim.get::<Deployment>("web").status.available_replicas, 3);
}

#[test]
fn toleration_time_is_measured_from_the_taint_to_the_second() {
    let mut sim = Sim::new();
    sim.create(deployment("usual", 3));
    sim.create(
        pod("patient")
            .node("a")
            .tolerates_for("node.kubernetes.io/unreachable", 60),
    );
    sim.advance(10);
    sim.kubelet.dead.insert("a".to_owned());
    let going = |sim: &Sim, name: &str| sim.get::<Pod>(name).metadata.is_deleting();
    sim.advance(40 + 29);
    assert_eq!(leaving(&sim, "a"), 0);
    sim.advance(1);
    assert!(leaving(&sim, "a") == 1 && !going(&sim, "patient"));
    sim.advance(29);
    assert!(!going(&sim, "patient"));
    sim.advance(1);
    assert!(going(&sim, "patient"));
}

#[test]
fn a_cluster_that_never_gives_a_node_up_leaves_its_pods_there_but_those_that_opt_in() {
    let mut sim = Sim::new();
    sim.settings.default_toleration = None;
    sim.create(pod("usual").node("a"));
    sim.create(
        pod("hasty")
            .node("a")
            .tolerates_for("node.kubernetes.io/unreachable", 60),
    );
    sim.advance(10);
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(24 * 3600);
    assert!(!sim.get::<Pod>("usual").metadata.is_deleting());
    assert!(!sim.get::<Pod>("usual").is_ready(), "nobody knows how it is");
    assert!(sim.get::<Pod>("hasty").metadata.is_deleting());
}

/// Longer than any pod to be evicted waits, in seconds.
const LONG: u64 = 600;

#[test]
fn the_only_node_keeps_its_pods_whether_its_engine_is_away_or_the_machine() {
    let mut sim = Sim::empty();
    sim.create(node("a"));
    sim.create(deployment("web", 2));
    sim.create(pod("loose").node("a"));
    sim.advance(10);
    sim.status::<Node>("a", |a| a.status = node("a").not_ready().build().status);
    sim.advance(LONG);
    assert_eq!(leaving(&sim, "a"), 0);
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(LONG);
    assert_eq!((sim.pods().len(), leaving(&sim, "a")), (3, 0));
}

#[test]
fn a_pod_that_nobody_makes_again_waits_for_its_node() {
    let mut sim = Sim::new();
    sim.create(pod("loose").node("a"));
    sim.advance(10);
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(LONG);
    assert_eq!((sim.state.pods_on("a").count(), leaving(&sim, "a")), (1, 0));
}

#[test]
fn as_many_pods_leave_a_lost_node_as_others_can_take() {
    let mut sim = Sim::empty();
    sim.create(node("a").cpu("4"));
    sim.create(deployment("web", 3).cpu("1"));
    sim.advance(10);
    sim.create(node("b").cpu("2"));
    sim.create(node("c").cpu("4").cordoned());
    sim.advance(10);
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(LONG);
    assert_eq!(leaving(&sim, "a"), 2, "there is room for two");
    assert_eq!(sim.get::<Deployment>("web").status.available_replicas, 2);
}

#[test]
fn where_most_nodes_fall_silent_pods_stay_and_those_that_return_last_keep_theirs() {
    let mut sim = Sim::new();
    for name in ["d", "e"] {
        sim.create(node(name).cpu("64").memory("256Gi").pods(1000));
    }
    sim.create(deployment("web", 5));
    sim.advance(10);
    let lost = ["a", "b", "c"];
    sim.kubelet.dead.extend(lost.map(str::to_owned));
    sim.advance(LONG);
    assert_eq!(lost.map(|name| leaving(&sim, name)), [0, 0, 0]);
    for name in lost {
        sim.kubelet.dead.remove(name);
        sim.status::<Node>(name, |a| a.status = node(name).build().status);
        sim.advance(30);
    }
    assert_eq!(lost.map(|name| leaving(&sim, name)), [0, 0, 0]);
    // A single node is lost for good.
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(75);
    assert_eq!(leaving(&sim, "a"), 1);
}

#[test]
fn what_a_leader_did_not_see_of_an_outage_does_not_count() {
    let mut sim = Sim::new();
    sim.create(deployment("web", 3));
    sim.advance(10);
    sim.status::<Node>("a", |a| a.status = node("a").not_ready().build().status);
    sim.advance(20);
    // All servers are down for an hour.
    sim.now = sim.now.plus(std::time::Duration::from_secs(3600));
    sim.new_leader();
    sim.advance(40 + 29);
    assert_eq!(leaving(&sim, "a"), 0);
    assert_eq!(sim.state.pods_on("a").count(), 1);
    sim.advance(2);
    assert_eq!(sim.state.pods_on("a").count(), 0, "it has had its time");
}

#[test]
fn a_clock_that_is_set_drives_nobody_out() {
    let mut sim = Sim::new();
    sim.create(deployment("web", 3));
    sim.advance(10);
    sim.status::<Node>("a", |a| a.status = node("a").not_ready().build().status);
    sim.advance(10);
    sim.set_clock(3600);
    sim.advance(19);
    assert_eq!(sim.state.pods_on("a").count(), 1);
    sim.advance(2);
    assert_eq!(sim.state.pods_on("a").count(), 0);
}

#[test]
fn node_that_is_back_in_time_keeps_its_pods() {
    let mut sim = Sim::new();
    sim.create(pod("web").node("a"));
    sim.advance(10);
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(60);
    assert!(!sim.get::<Pod>("web").is_ready());
    sim.kubelet.dead.clear();
    sim.status::<Node>("a", |a| a.status = node("a").build().status);
    sim.advance(300);
    assert_eq!(taints(&sim, "a"), Vec::<String>::new());
    assert!(!sim.get::<Pod>("web").metadata.is_deleting());
}

#[test]
fn pod_that_does_not_tolerate_a_taint_leaves_at_once() {
    let mut sim = Sim::new();
    sim.create(pod("usual").node("a"));
    sim.create(pod("gpu").node("a").tolerates("gpu"));
    sim.advance(10);
    sim.edit::<Node>("a", |a| {
        a.spec = node("a")
            .pod_cidr(&a.spec.pod_cidr)
            .taint("gpu", "", TaintEffect::NoExecute)
            .build()
            .spec;
    });
    sim.advance(5);
    assert!(sim.find::<Pod>("usual").is_none());
    assert!(sim.find::<Pod>("gpu").is_some());
}

#[test]
fn pod_stays_as_long_as_it_tolerates_a_taint_that_somebody_added() {
    let mut sim = Sim::new();
    sim.create(pod("patient").tolerates_for("maintenance", 60));
    sim.settle();
    let node = sim.get::<Pod>("patient").spec.node_name.clone();
    sim.edit::<Node>(&node, |node| {
        node.spec.taints.push(skep_api::Taint {
            key: "maintenance".to_owned(),
            effect: TaintEffect::NoExecute,
            ..skep_api::Taint::default()
        });
    });
    sim.advance(50);
    assert!(sim.find::<Pod>("patient").is_some());
    sim.advance(20);
    assert!(sim.find::<Pod>("patient").is_none());
}

#[test]
fn an_event_is_recorded_when_a_node_is_lost() {
    let mut sim = Sim::new();
    sim.create(pod("web").node("a"));
    sim.advance(10);
    sim.notes.clear();
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(45);
    let reported: Vec<String> = sim
        .notes
        .iter()
        .map(|note| {
            format!(
                "{} {}: {}: {}",
                note.regarding.kind, note.regarding.name, note.reason, note.message
            )
        })
        .collect();
    expect![[r#"
        Node a: NodeNotReady: Node a status is now: NodeNotReady
        Pod web: NodeNotReady: Node is not ready"#]]
    .assert_eq(&reported.join("\n"));
}

#[test]
fn a_leader_that_could_not_write_evicts_nothing_for_a_lease() {
    let mut led = Led::new();
    led.create(node("a"));
    led.create(deployment("web", 1).image("v1"));
    led.advance(1);
    led.create(node("b"));
    let mut broken = node("a").not_ready().build();
    broken.metadata = led.state.list::<Node>(None).next().unwrap().metadata.clone();
    led.apply(vec![Change::update_status(broken)]);
    let stays = |led: &Led| led.state.pods_on("a").any(|pod| !pod.metadata.is_deleting());
    led.advance(20);
    led.lose_write();
    led.advance(39);
    assert!(stays(&led), "its toleration of 30 s is long over");
    led.advance(2);
    assert!(!stays(&led));
}

#[test]
fn the_lease_of_a_node_is_written_only_when_the_node_is_lost_or_back() {
    let mut sim = Sim::new();
    sim.create(skep_test_kit::namespace(skep_controllers::LEASE_NAMESPACE));
    sim.advance(5);
    let holds = |sim: &Sim| {
        let key = skep_api::ObjectKey::new(skep_controllers::LEASE_NAMESPACE, "a");
        let spec = &sim.state.object(skep_api::Kind::Lease, &key).unwrap().to_value()["spec"];
        let renewed: skep_api::Time = spec["renewTime"].as_str().unwrap().parse().unwrap();
        sim.now.since(renewed).as_secs() < spec["leaseDurationSeconds"].as_u64().unwrap()
    };
    let revision = sim.state.revision();
    sim.advance(600);
    assert!(holds(&sim) && sim.state.revision() == revision);
    let stored = sim
        .state
        .objects(skep_api::Kind::Lease, None)
        .next()
        .unwrap()
        .clone();
    let read = skep_controllers::with_renewal(stored, sim.now).to_value();
    assert!(
        sim.now
            .since(read["spec"]["renewTime"].as_str().unwrap().parse().unwrap())
            .as_secs()
            < 10
    );
    sim.kubelet.dead.insert("a".to_owned());
    sim.advance(60);
    assert!(!holds(&sim));
    sim.kubelet.dead.clear();
    sim.status::<skep_api::Node>("a", |one| {
        one.status.conditions = skep_test_kit::node("a").build().status.conditions;
    });
    sim.advance(5);
    assert!(holds(&sim));
}
