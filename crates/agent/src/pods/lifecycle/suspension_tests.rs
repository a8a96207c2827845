//! Pods that a shutdown of their node stops.

use std::time::Duration;

use skep_api::{Condition, PodPhase};

use super::{
    Action, Suspension,
    fixture::{Story, story},
    step,
};

/// A running pod with this restart policy, whose suspension has just begun.
fn suspended(policy: &str) -> Story {
    let mut story = story(&format!(
        r#""restartPolicy": "{policy}", "terminationGracePeriodSeconds": 30, "containers": [{{"name": "web", "image": "i"}}]"#
    ));
    story.settle();
    story.desired.suspension = Some(Suspension {
        since: story.now,
        grace_max: Duration::from_secs(7),
    });
    story
}

fn stop_with(story: &mut Story, code: i32) {
    story.observed.runs.get_mut("web").unwrap()[0].was_suspended = true;
    story.exits("web", code).settle();
}

#[test]
fn a_suspended_pod_is_unready_and_stops_with_its_hook_in_the_time_of_the_node() {
    let story = suspended("Always");
    let planned = step(&story.desired, &story.observed, story.now);
    let ready = Condition::find(&planned.status.conditions, "Ready").unwrap();
    assert_eq!(ready.reason, "NodeShutdown");
    assert!(matches!(planned.actions[0], Action::Stop { grace, pre_stop: true, .. } if grace.as_secs() == 7));
}

#[test]
fn a_job_that_exits_cleanly_at_a_shutdown_runs_again() {
    let mut story = suspended("OnFailure");
    stop_with(&mut story, 0);
    assert_eq!(story.observed.status.phase, PodPhase::Running);
    assert!(story.observed.latest("web").unwrap().is_over());
    story.desired.suspension = None;
    story.settle();
    let run = story.observed.latest("web").unwrap();
    assert_eq!((run.is_running(), run.crashes), (true, 0));
}

#[test]
fn a_pod_that_must_not_restart_fails_as_disrupted() {
    let mut story = suspended("Never");
    stop_with(&mut story, 0);
    assert_eq!(story.observed.status.phase, PodPhase::Failed);
    let state = &story.observed.status.container_statuses[0].state;
    assert_eq!(state.terminated.as_ref().unwrap().reason, "NodeShutdown");
    assert!(Condition::find(&story.observed.status.conditions, "DisruptionTarget").is_some());
}
