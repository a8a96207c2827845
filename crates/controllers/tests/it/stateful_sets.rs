//! Stateful sets: the order of their pods, updates, and pods that nobody knows to have ended.

use expect_test::expect;
use skep_api::{Condition, ControllerRevision, Node, Pod, StatefulSet, StatefulSetOrdinals};
use skep_state::{Change, DeleteOptions, Propagation};
use skep_test_kit::{daemon_set, pod, stateful_set};

use crate::sim::Sim;

/// The pods with their images, in the order of their names: `web-0 v1, web-1 v2 ending`.
fn pods(sim: &Sim) -> String {
    let reported = |pod: &Pod| {
        let state = if pod.metadata.is_deleting() {
            " ending"
        } else if pod.is_ready() {
            ""
        } else {
            " unready"
        };
        format!("{} {}{state}", pod.metadata.name, pod.spec.containers[0].image)
    };
    let mut pods: Vec<String> = sim.pods().into_iter().map(reported).collect();
    pods.sort();
    if pods.is_empty() {
        return "none".to_owned();
    }
    pods.join(", ")
}

/// The pods after each of the next seconds in which something changes.
fn follow(sim: &mut Sim, secs: u64) -> String {
    let mut last = String::new();
    let mut lines = String::new();
    for second in 0..=secs {
        let now = pods(sim);
        if now != last {
            lines += &format!("{second}s: {now}\n");
            last = now;
        }
        sim.advance(1);
    }
    lines
}

fn set_image(sim: &mut Sim, image: &str) {
    sim.edit::<StatefulSet>("web", |web| {
        web.spec.template.spec.containers[0].image = image.to_owned();
    });
}

fn revisions(sim: &Sim) -> Vec<(i64, String)> {
    let revisions = sim.state.list::<ControllerRevision>(None);
    let reported = |revision: &ControllerRevision| {
        let image = &revision.data.spec.template.spec.containers[0].image;
        (revision.revision, image.clone())
    };
    let mut revisions: Vec<_> = revisions.map(reported).collect();
    revisions.sort();
    revisions
}

#[test]
fn pods_start_one_after_the_other_and_end_in_reverse() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 3).image("v1"));
    expect![[r#"
        0s: none
        1s: web-0 v1 unready
        2s: web-0 v1, web-1 v1 unready
        4s: web-0 v1, web-1 v1, web-2 v1 unready
        6s: web-0 v1, web-1 v1, web-2 v1
    "#]]
    .assert_eq(&follow(&mut sim, 10));
    let first = sim.get::<Pod>("web-0");
    assert_eq!(
        (first.spec.hostname.as_str(), first.spec.subdomain.as_str()),
        ("web-0", "web")
    );
    assert_eq!(first.metadata.labels["apps.kubernetes.io/pod-index"], "0");
    sim.edit::<StatefulSet>("web", |web| web.spec.replicas = 0);
    expect![[r#"
        0s: web-0 v1, web-1 v1, web-2 v1
        1s: web-0 v1, web-1 v1 ending
        2s: web-0 v1 ending
        3s: none
    "#]]
    .assert_eq(&follow(&mut sim, 6));
}

#[test]
fn parallel_pods_do_not_wait_for_each_other() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 3).image("unready").parallel());
    sim.advance(1);
    assert_eq!(sim.pods().len(), 3);
    sim.edit::<StatefulSet>("web", |web| web.spec.replicas = 0);
    sim.advance(3);
    assert_eq!(sim.pods().len(), 0);
}

#[test]
fn an_update_goes_from_the_highest_pod_to_the_lowest() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 3).image("v1"));
    sim.advance(10);
    set_image(&mut sim, "v2");
    expect![[r#"
        0s: web-0 v1, web-1 v1, web-2 v1
        1s: web-0 v1, web-1 v1, web-2 v2 unready
        3s: web-0 v1, web-1 v1 ending, web-2 v2
        4s: web-0 v1, web-1 v2 unready, web-2 v2
        6s: web-0 v1 ending, web-1 v2, web-2 v2
        7s: web-0 v2 unready, web-1 v2, web-2 v2
        9s: web-0 v2, web-1 v2, web-2 v2
    "#]]
    .assert_eq(&follow(&mut sim, 15));
    let status = sim.get::<StatefulSet>("web").status;
    assert_eq!(status.current_revision, status.update_revision);
    assert_eq!((status.updated_replicas, status.current_replicas), (3, 3));
}

#[test]
fn a_corrected_template_gets_past_the_pod_that_the_broken_one_left() {
    for first in ["v1", "broken"] {
        let mut sim = Sim::new();
        sim.create(stateful_set("web", 2).image(first));
        sim.advance(10);
        set_image(&mut sim, "unready");
        sim.advance(10);
        set_image(&mut sim, "v3");
        sim.advance(20);
        assert_eq!(pods(&sim), "web-0 v3, web-1 v3", "after {first}");
    }
}

#[test]
fn a_broken_template_takes_one_pod_even_if_others_fall_ill() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 3).image("v1"));
    sim.advance(10);
    set_image(&mut sim, "broken");
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v1, web-1 v1, web-2 broken unready");
    sim.status::<Pod>("web-0", |pod| {
        Condition::set(
            &mut pod.status.conditions,
            Condition::new("Ready", skep_api::ConditionStatus::False, "", ""),
        );
    });
    sim.settle();
    assert_eq!(pods(&sim), "web-0 v1 unready, web-1 v1, web-2 broken unready");
}

#[test]
fn an_update_waits_a_minute_for_a_pod_that_has_stopped_being_ready() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 3).image("v1"));
    sim.advance(10);
    let now = skep_test_kit::at(10);
    sim.status::<Pod>("web-1", |pod| {
        let mut unready = Condition::new("Ready", skep_api::ConditionStatus::False, "", "");
        unready.last_transition_time = Some(now);
        Condition::set(&mut pod.status.conditions, unready);
        pod.status.start_time = Some(skep_test_kit::start());
    });
    set_image(&mut sim, "v2");
    sim.advance(55);
    assert_eq!(pods(&sim), "web-0 v1, web-1 v1 unready, web-2 v1");
    sim.advance(25);
    assert_eq!(pods(&sim), "web-0 v2, web-1 v2, web-2 v2");
}

#[test]
fn a_pod_without_its_labels_is_released_and_goes_on_running() {
    let sets: [skep_api::Object; 2] = [stateful_set("web", 1).into(), daemon_set("web").into()];
    for set in sets {
        let mut sim = Sim::new();
        sim.create(set);
        sim.advance(10);
        let before = sim.pods()[0].metadata.clone();
        sim.edit::<Pod>(&before.name, |pod| pod.metadata.labels.clear());
        sim.advance(10);
        let after = sim.get::<Pod>(&before.name).metadata;
        assert_eq!(after.uid, before.uid);
        assert!(after.owner_references.is_empty() && !after.is_deleting());
    }
}

#[test]
fn below_the_partition_pods_come_back_as_they_were() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 3).image("v1").rolling(2, 1));
    sim.advance(10);
    set_image(&mut sim, "v2");
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v1, web-1 v1, web-2 v2");
    sim.delete::<Pod>("web-0", Propagation::Background);
    sim.delete::<Pod>("web-2", Propagation::Background);
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v1, web-1 v1, web-2 v2");
    let status = sim.get::<StatefulSet>("web").status;
    assert_ne!(status.current_revision, status.update_revision);
    assert_eq!((status.updated_replicas, status.current_replicas), (1, 2));
}

#[test]
fn on_delete_leaves_the_update_to_people() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 2).image("v1").on_delete());
    sim.advance(10);
    set_image(&mut sim, "v2");
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v1, web-1 v1");
    sim.delete::<Pod>("web-0", Propagation::Background);
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v2, web-1 v1");
}

#[test]
fn several_pods_are_replaced_together_where_that_is_allowed() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 4).image("v1").parallel().rolling(0, "50%"));
    sim.advance(5);
    set_image(&mut sim, "v2");
    sim.settle();
    assert_eq!(pods(&sim), "web-0 v1, web-1 v1, web-2 v1 ending, web-3 v1 ending");
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v2, web-1 v2, web-2 v2, web-3 v2");
}

#[test]
fn a_pod_counts_as_available_after_min_ready_seconds() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 2).image("v1").min_ready_seconds(20));
    sim.advance(15);
    assert_eq!(pods(&sim), "web-0 v1");
    let status = sim.get::<StatefulSet>("web").status;
    assert_eq!((status.ready_replicas, status.available_replicas), (1, 0));
    sim.advance(30);
    assert_eq!(sim.get::<StatefulSet>("web").status.available_replicas, 2);
}

#[test]
fn ordinals_may_start_anywhere_and_move() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 2).image("v1").start(5));
    sim.advance(10);
    assert_eq!(pods(&sim), "web-5 v1, web-6 v1");
    sim.edit::<StatefulSet>("web", |web| {
        web.spec.ordinals = Some(StatefulSetOrdinals { start: 6 });
    });
    sim.advance(10);
    assert_eq!(pods(&sim), "web-6 v1, web-7 v1");
}

#[test]
fn a_template_from_before_is_the_same_revision_under_a_new_number() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 1).image("v1").history_limit(1));
    for image in ["v2", "v1"] {
        sim.advance(10);
        set_image(&mut sim, image);
    }
    sim.advance(10);
    assert_eq!(revisions(&sim), [(2, "v2".to_owned()), (3, "v1".to_owned())]);
    set_image(&mut sim, "v3");
    sim.advance(10);
    assert_eq!(revisions(&sim), [(3, "v1".to_owned()), (4, "v3".to_owned())]);
}

#[test]
fn a_pod_on_a_lost_node_is_replaced_only_once_somebody_gives_it_up() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 2).image("v1"));
    sim.advance(10);
    let node = sim.get::<Pod>("web-1").spec.node_name.clone();
    sim.kubelet.dead.insert(node.clone());
    sim.advance(3600);
    let pod = sim.get::<Pod>("web-1");
    assert!(!pod.is_ready() && !pod.metadata.is_deleting());
    assert_eq!(sim.pods().len(), 2);
    let waits = sim.get::<StatefulSet>("web").status.conditions;
    let waits = Condition::find(&waits, "WaitingForNode").unwrap();
    assert!(
        waits.message.ends_with(&format!("skep node lost {node}")),
        "{}",
        waits.message
    );
    set_image(&mut sim, "v2");
    sim.advance(60);
    assert_eq!(pods(&sim), "web-0 v1, web-1 v1 unready");
    let abandoned = DeleteOptions {
        grace_seconds: Some(0),
        ..DeleteOptions::default()
    };
    sim.propose(Change::delete(&pod.into(), abandoned)).unwrap();
    sim.advance(20);
    assert_eq!(pods(&sim), "web-0 v2, web-1 v2");
    assert_ne!(sim.get::<Pod>("web-1").spec.node_name, node);
    let conditions = sim.get::<StatefulSet>("web").status.conditions;
    assert_eq!(Condition::find(&conditions, "WaitingForNode"), None);
    assert!(sim.find::<Node>(&node).is_some());
}

#[test]
fn a_set_that_is_made_again_takes_over_pods_and_revisions() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 2).image("v1"));
    sim.advance(10);
    let before: Vec<String> = sim.pods().iter().map(|pod| pod.metadata.uid.clone()).collect();
    sim.delete::<StatefulSet>("web", Propagation::Orphan);
    sim.advance(5);
    assert_eq!(sim.pods().len(), 2);
    sim.create(stateful_set("web", 2).image("v1"));
    sim.advance(10);
    let after: Vec<String> = sim.pods().iter().map(|pod| pod.metadata.uid.clone()).collect();
    assert_eq!(after, before);
    assert_eq!(revisions(&sim), [(1, "v1".to_owned())]);
}

#[test]
fn a_failed_pod_comes_back_under_its_name() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 1).image("v1"));
    sim.advance(10);
    let first = sim.get::<Pod>("web-0").metadata.uid;
    sim.status::<Pod>("web-0", |one| one.status = pod("x").failed(1).build().status);
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v1");
    assert_ne!(sim.get::<Pod>("web-0").metadata.uid, first);
}

#[test]
fn a_name_that_somebody_else_has_is_not_taken() {
    let mut sim = Sim::new();
    sim.create(pod("web-0").node("a").ready());
    sim.create(stateful_set("web", 1).image("v1"));
    sim.advance(5);
    let conditions = sim.get::<StatefulSet>("web").status.conditions;
    let failure = Condition::find(&conditions, "ReplicaFailure").unwrap();
    assert_eq!(
        failure.message,
        "pod web-0 exists already and does not belong to the set: delete it"
    );
    sim.delete::<Pod>("web-0", Propagation::Background);
    sim.advance(10);
    assert_eq!(pods(&sim), "web-0 v1");
}

#[test]
fn a_revision_whose_name_is_taken_is_counted_as_a_collision() {
    let mut first = Sim::new();
    first.create(stateful_set("web", 1));
    first.settle();
    let status = first.get::<StatefulSet>("web").status;
    assert_eq!(status.collision_count, Some(0));
    let mut namesake = ControllerRevision::default();
    (namesake.metadata.namespace, namesake.metadata.name) = ("default".to_owned(), status.update_revision);
    let mut sim = Sim::new();
    sim.create(namesake);
    sim.create(stateful_set("web", 1));
    sim.advance(5);
    assert_eq!(sim.get::<StatefulSet>("web").status.collision_count, Some(1));
}

#[test]
fn a_partition_holds_through_zero_replicas() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 1).image("v1").rolling(9, 1));
    sim.advance(5);
    set_image(&mut sim, "staged");
    for replicas in [0, 1] {
        sim.edit::<StatefulSet>("web", |web| web.spec.replicas = replicas);
        sim.advance(5);
    }
    assert_eq!(pods(&sim), "web-0 v1");
}

#[test]
fn a_name_that_is_too_long_for_labels_is_explained_once() {
    let mut sim = Sim::new();
    let name = "a".repeat(53);
    sim.create(stateful_set(&name, 1));
    sim.advance(5);
    let revision = sim.state.revision();
    sim.advance(600);
    assert_eq!((pods(&sim).as_str(), sim.state.revision()), ("none", revision));
    let status = sim.get::<StatefulSet>(&name).status;
    assert!(
        Condition::find(&status.conditions, "ReplicaFailure")
            .unwrap()
            .message
            .ends_with("a name of at most 52")
    );
}
