//! Golden transcripts of recovery: after a restart of the agent, a reboot, a removed container or a failure of the engine.

use std::{collections::BTreeMap, sync::Arc};

use expect_test::expect;
use skep_agent_runtime::RunState;

use super::check;
use crate::pods::lifecycle::{
    Run,
    fixture::{Story, one, story},
};

#[test]
fn an_agents_restart_touches_nothing() {
    let mut story = one("");
    story.settle();
    story.transcript();
    let before = story.observed.status.clone();
    check(
        story.restart_agent().pass(100).settle(),
        &expect![[r#"
        -- the agent restarts
        -- 100 s later
        SetUpVolumes
        = Running; web running ready
    "#]],
    );
    assert_eq!(story.observed.status, before);
}

#[test]
fn restart_count_and_last_state_come_back_from_the_engine() {
    let mut story = one("");
    story.settle().exits("web", 1).settle().exits("web", 2).settle();
    let before = story.observed.status.clone();
    story.restart_agent().settle();
    assert_eq!(story.observed.status, before);
    story.transcript();
    check(
        story.pass(9).settle().pass(1).settle(),
        &expect![[r#"
        -- 9 s later
        = Running; web [CrashLoopBackOff: back-off 10s restarting failed container=web pod=web_default(u1)] restarts=1 last=(Error 2); again in 1s
        -- 1 s later
        EnsureImage web#2
        Start web#2 (crash 2)
        Remove web-1
        = Running; web running ready restarts=2 last=(Error 2)
    "#]],
    );
}

#[test]
fn a_container_that_was_made_and_not_started_is_started() {
    let mut story = one("");
    story.settle();
    story.transcript();
    story.then("the agent died between create and start", |story| {
        let run = Run {
            state: RunState::Created,
            ..story.observed.latest("web").unwrap().clone()
        };
        story.observed.runs.insert("web".to_owned(), vec![run]);
    });
    check(
        story.settle(),
        &expect![[r#"
        -- the agent died between create and start
        Resume web
        = Running; web running ready
    "#]],
    );
}

#[test]
fn a_container_that_somebody_removed_counts_on() {
    let mut story = one("");
    story.settle();
    story.transcript();
    let id = story.id("web");
    story.then("docker rm -f", |story| story.observed.forget(&id));
    check(
        story.settle(),
        &expect![[r#"
        -- docker rm -f
        EnsureImage web#1
        Start web#1
        = Running; web running ready restarts=1
    "#]],
    );
}

#[test]
fn a_removed_container_counts_on_where_the_run_before_is_still_there() {
    let mut story = one("");
    story.settle().exits("web", 1).settle();
    story.transcript();
    let id = story.id("web");
    story.then("docker rm -f", |story| story.observed.forget(&id));
    check(
        story.settle(),
        &expect![[r#"
        -- docker rm -f
        EnsureImage web#2
        Start web#2 (crash 1)
        = Running; web running ready restarts=2 last=(Error 1)
    "#]],
    );
}

#[test]
fn a_failure_of_the_engine_is_no_crash_and_is_tried_again_within_seconds() {
    let mut story = one(r#""restartPolicy": "Never","#);
    story.engine_fails = Some("network skep-n1 not found");
    story.settle();
    for _ in 0..9 {
        story.pass(5).settle();
    }
    let transcript = story.transcript();
    let last = transcript.lines().last().unwrap();
    expect!["= Pending; web [RunContainerError: network skep-n1 not found]; again in 5s"].assert_eq(last);
    assert!(!transcript.contains("BackOff"), "{transcript}");
    story.engine_fails = None;
    check(
        story.pass(5).settle(),
        &expect![[r#"
        -- 5 s later
        Start web#0
        = Running; web running ready
    "#]],
    );
}

#[test]
fn a_failure_of_the_engine_at_a_restart_adds_nothing_to_the_crashes() {
    let mut story = one("");
    story.settle().exits("web", 1);
    story.engine_fails = Some("no space left on device");
    story.settle().pass(60).settle();
    story.transcript();
    story.engine_fails = None;
    check(
        story.pass(5).settle(),
        &expect![[r#"
        -- 5 s later
        Start web#1 (crash 1)
        = Running; web running ready restarts=1 last=(Error 1)
    "#]],
    );
}

#[test]
fn init_containers_run_again_after_a_reboot() {
    let spec = r#""initContainers": [{"name": "fetch", "image": "i"}], "containers": [{"name": "web", "image": "web:v1"}]"#;
    let reboot = |story: &mut Story| {
        story.then("the machine starts anew", |story| {
            story.observed.boot = "2".to_owned();
        });
        story.exits("web", 137);
    };
    let mut lasting = story(spec);
    lasting.observed.boot = "1".to_owned();
    lasting
        .settle()
        .exits("fetch", 0)
        .settle()
        .exits("web", 1)
        .settle();
    let transcript = lasting.transcript();
    assert!(
        !transcript.contains("fetch#1"),
        "not after a mere crash: {transcript}"
    );
    reboot(&mut lasting);
    check(
        lasting.settle().exits("fetch", 0).settle(),
        &expect![[r#"
        -- the machine starts anew
        -- web exits with 137
        EnsureImage fetch#1
        Start fetch#1
        = Running; fetch running restarts=1 last=(Completed 0); web (Error 137) restarts=1 last=(Error 1)
        -- fetch exits with 0
        EnsureImage web#2
        Start web#2
        Remove web-2
        = Running; fetch (Completed 0) ready restarts=1 last=(Completed 0); web running ready restarts=2 last=(Error 137)
    "#]],
    );

    let mut once = story(&format!(r#""restartPolicy": "Never", {spec}"#));
    once.observed.boot = "1".to_owned();
    once.settle().exits("fetch", 0).settle();
    once.transcript();
    reboot(&mut once);
    check(
        once.settle(),
        &expect![[r#"
        -- the machine starts anew
        -- web exits with 137
        FreeAddress
        = Failed; fetch (Completed 0) ready; web (Error 137)
    "#]],
    );
}

#[test]
fn init_containers_run_again_for_a_new_holder() {
    let mut story = story(
        r#""initContainers": [{"name": "route", "image": "i"}],
           "containers": [{"name": "web", "image": "web:v1"}, {"name": "log", "image": "log:v1"}]"#,
    );
    story.settle().exits("route", 0).settle();
    story.transcript();
    story.then("the holder is removed", |story| story.observed.holder = None);
    check(
        story.settle().exits("route", 0).settle(),
        &expect![[r#"
        -- the holder is removed
        Stop log in 30s + Stop web in 30s + EmitEvent SandboxChanged: Pod sandbox changed, it will be killed and re-created. + EnsureImage route#1
        StartHolder
        Start route#1
        = Running; route running restarts=1 last=(Completed 0); web (Error 143); log (Error 143)
        -- route exits with 0
        EnsureImage web#1 + EnsureImage log#1
        Start web#1 (crash 1) + Start log#1 (crash 1)
        = Running; route (Completed 0) ready restarts=1 last=(Completed 0); web running ready restarts=1 last=(Error 143); log running ready restarts=1 last=(Error 143)
    "#]],
    );
}

#[test]
fn a_container_that_was_made_of_another_definition_is_made_anew() {
    let mut story = one("");
    let hashes = |hash: &str| Arc::new(BTreeMap::from([("web".to_owned(), hash.to_owned())]));
    story.desired.hashes = hashes("1");
    story.settle();
    story.transcript();
    story.then("it was made, and then its definition changed", |story| {
        story.observed.runs.get_mut("web").unwrap()[0].state = RunState::Created;
        story.desired.hashes = hashes("2");
    });
    check(
        story.settle(),
        &expect![[r#"
        -- it was made, and then its definition changed
        Remove web-1
        EnsureImage web#1
        Start web#1
        = Running; web running ready restarts=1
    "#]],
    );
}

#[test]
fn nothing_is_done_or_declared_dead_while_the_engine_is_away() {
    let mut story = one("");
    story.settle();
    let before = story.observed.status.clone();
    story.then("the engine goes away", |story| story.observed.engine_away = true);
    story.transcript();
    check(
        story.pass(300).settle(),
        &expect![[r#"
        -- 300 s later
        = Running; web running ready
    "#]],
    );
    assert_eq!(story.observed.status, before);
}
