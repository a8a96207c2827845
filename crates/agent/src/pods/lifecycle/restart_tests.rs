//! Tests of the restart policies and rules of single containers.

use skep_api::{Condition, Pod, PodPhase};

use super::fixture::{Story, story};

/// Any failure of the sidecar restarts all containers.
fn watched() -> Story {
    let mut story = story(
        r#""restartPolicy": "Never", "containers": [{"name": "web"}], "initContainers": [{"name": "init"},
            {"name": "watcher", "restartPolicy": "Always", "restartPolicyRules":
                [{"action": "RestartAllContainers", "exitCodes": {"operator": "NotIn", "values": [0]}}]}]"#,
    );
    story.settle().exits("init", 0).settle().transcript();
    story
}

/// The running containers with their attempts.
fn running(story: &Story) -> Vec<String> {
    let runs = story
        .observed
        .all_runs()
        .filter(|(name, run)| run.is_running() && *name != super::HOLDER);
    runs.map(|(name, run)| format!("{name}#{}", run.attempt))
        .collect()
}

#[test]
fn all_containers_are_killed_and_begin_again_in_order_across_restarts_of_the_agent() {
    let mut story = watched();
    let holder = story.observed.holder.clone();
    story.exits("watcher", 1).restart_agent().settle();
    assert!(story.transcript().contains("Stop web in 0ns without hook"));
    assert_eq!(running(story.restart_agent().settle()), ["init#1"]);
    assert_eq!(running(story.exits("init", 0).settle()), ["watcher#1", "web#1"]);
    assert_eq!(story.observed.holder, holder);
}

#[test]
fn a_second_restart_of_all_containers_waits_for_the_backoff() {
    let is_restarting =
        |story: &Story| Condition::is_true(&story.observed.status.conditions, Pod::ALL_CONTAINERS_RESTARTING);
    let mut story = watched();
    story.exits("watcher", 1).settle().exits("init", 0).settle();
    assert!(running(story.exits("watcher", 1).settle()).is_empty());
    assert!(is_restarting(&story));
    assert_eq!(running(story.pass(10).settle()), ["init#2"]);
    assert!(!is_restarting(&story));
}

#[test]
fn an_init_container_that_fails_in_a_later_round_fails_the_pod() {
    let mut story = watched();
    story.exits("watcher", 1).settle().exits("init", 1).settle();
    assert_eq!(story.observed.status.phase, PodPhase::Failed);
}

#[test]
fn a_sidecar_that_is_stopped_with_its_pod_restarts_nothing() {
    let mut story = watched();
    assert!(running(story.exits("web", 0).pass(1).settle()).is_empty());
    assert_eq!(story.observed.status.phase, PodPhase::Succeeded);
}

#[test]
fn a_container_that_runs_once_does_not_return_when_the_engine_is_pruned() {
    let mut story = story(r#""containers": [{"name": "once", "restartPolicy": "Never"}, {"name": "web"}]"#);
    let id = story.settle().exits("once", 1).settle().id("once");
    story.observed.forget(&id);
    assert_eq!(running(story.settle()), ["web#0"]);
}
