//! Tests of Docker's restart policies and health checks, which a container's options request.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_api::{PodPhase, stack::CONTAINER_OPTIONS};

use super::fixture::{Story, one};

fn running(restart: &Value) -> Story {
    let mut story = one("");
    let annotations = &mut Arc::make_mut(&mut story.desired.pod).metadata.annotations;
    annotations.insert(
        CONTAINER_OPTIONS.to_owned(),
        json!({"web": {"restart": restart}}).to_string(),
    );
    story.settle().transcript();
    story
}

/// The container's restarts, and whether it runs, once any back-off is over.
fn outcome(story: &mut Story) -> (i32, bool) {
    story.settle().pass(600).settle();
    assert_eq!(
        story.observed.status.phase,
        PodPhase::Running,
        "no controller is to replace the pod"
    );
    let status = &story.observed.status.container_statuses[0];
    (status.restart_count, status.state.running.is_some())
}

/// A new agent finds the run as the engine has it now.
fn reboot(story: &mut Story) -> &mut Story {
    story.observed.boot = "another".to_owned();
    for run in story.observed.runs.remove("web").unwrap() {
        story.observed.observe_run("web", run);
    }
    story
}

#[test]
fn a_container_is_restarted_by_its_own_policy() {
    assert_eq!(outcome(running(&json!("never")).exits("web", 1)), (0, false));
    let mut story = running(&json!({"onFailure": null}));
    assert_eq!(outcome(story.exits("web", 1)), (1, true));
    assert_eq!(outcome(story.exits("web", 0)), (1, false));
    let mut story = running(&json!({"onFailure": 1}));
    assert_eq!(outcome(story.exits("web", 1)), (1, true));
    assert_eq!(outcome(story.exits("web", 1)), (1, false));
}

#[test]
fn a_reboot_starts_only_what_was_running() {
    let mut story = running(&json!("never"));
    assert_eq!(outcome(reboot(story.exits("web", 255))), (1, true));
    assert_eq!(outcome(story.exits("web", 0)), (1, false));
    assert_eq!(outcome(reboot(&mut story)), (1, false));
}

#[test]
fn power_cuts_in_a_row_cause_no_back_off() {
    let mut story = running(&json!("always"));
    for cuts in 1..=4 {
        reboot(story.exits("web", 255)).observed.boot = format!("boot {cuts}");
        story.settle();
        let status = &story.observed.status.container_statuses[0];
        assert_eq!(
            (status.restart_count, status.state.running.is_some()),
            (cuts, true)
        );
    }
}

#[test]
fn a_completed_container_does_not_run_again_when_it_is_pruned() {
    let mut story = running(&json!("never"));
    story.exits("web", 0).settle();
    story.observed.runs.clear();
    assert_eq!(outcome(&mut story), (0, false));
    assert!(
        story.observed.status.container_statuses[0]
            .state
            .terminated
            .is_some()
    );
}

#[test]
fn a_container_is_not_ready_before_its_images_health_check_passes() {
    let mut story = running(&json!("always"));
    let run = &mut story.observed.runs.get_mut("web").unwrap()[0];
    run.health_check = serde_json::from_value(json!({"test": ["CMD", "ping"]})).unwrap();
    story.observed.status.container_statuses.clear();
    assert!(!story.settle().observed.status.container_statuses[0].ready);
}
