//! Events and conditions about scheduling.

use expect_test::expect;
use skep_api::{Condition, Event, Pod};
use skep_test_kit::{node, pod};

use crate::moving::Led;

fn important(name: &str, priority: i32) -> Pod {
    let mut pod = pod(name).cpu("3").build();
    pod.spec.priority = Some(priority);
    pod
}

#[test]
fn a_preempting_pod_has_a_nominated_node() {
    let mut led = Led::new();
    led.create(node("a").cpu("4"));
    led.create(important("small", -5));
    led.advance(5);
    led.create(important("large", 7));
    led.advance(5);
    let events = led.state.list::<Event>(None);
    let placing = events.filter(|event| event.source.component == "default-scheduler");
    let mut reported: Vec<String> = placing
        .map(|event| {
            format!(
                "{} of {}: {}",
                event.reason, event.involved_object.name, event.message
            )
        })
        .collect();
    reported.sort();
    expect![[r#"
        FailedScheduling of large: 0/1 nodes fit: 1 has too little cpu (3 wanted, 1 free at most); room is being made for it on a
        Preempted of small: Preempted by pod default/large (priority 7) on node a
        Scheduled of large: Successfully assigned default/large to a
        Scheduled of small: Successfully assigned default/small to a"#]].assert_eq(&reported.join("\n"));
}

#[test]
fn a_preempted_pod_is_marked_as_disrupted() {
    let mut led = Led::new();
    led.create(node("a").cpu("4"));
    let mut small = important("small", -5);
    small.metadata.finalizers.push("example.com/hold".to_owned());
    let key = small.metadata.key();
    led.create(small);
    led.advance(5);
    led.create(important("large", 7));
    led.advance(5);
    let small = led.state.get::<Pod>(&key).unwrap();
    assert!(small.metadata.is_deleting());
    let mark = Condition::find(&small.status.conditions, "DisruptionTarget").unwrap();
    assert_eq!(mark.reason, "PreemptionByScheduler");
}

#[test]
fn a_pod_of_another_scheduler_is_left_alone() {
    let mut led = Led::new();
    led.create(node("a").cpu("4"));
    let mut other = pod("other").build();
    other.spec.scheduler_name = "volcano".to_owned();
    led.create(other);
    led.advance(5);
    led.new_leader();
    led.advance(5);
    let other = led.state.unbound_pods().next().unwrap();
    assert_eq!(other.status.conditions, []);
}
