//! Ephemeral containers: they run once, and never disturb the pod's own containers.

use std::sync::Arc;

use expect_test::expect;
use skep_api::Container;

use super::fixture::{Story, one};

fn up() -> Story {
    let mut story = one("");
    story.settle().transcript();
    story
}

fn backing_off() -> Story {
    let mut story = up();
    story
        .exits("web", 1)
        .settle()
        .exits("web", 1)
        .settle()
        .transcript();
    story
}

fn debug<'a>(story: &'a mut Story, target: &str) -> &'a mut Story {
    let container = Container {
        name: "debug".to_owned(),
        target_container_name: target.to_owned(),
        ..Container::default()
    };
    story
        .then("debug is added", |story| {
            Arc::make_mut(&mut story.desired.pod)
                .spec
                .ephemeral_containers
                .push(container);
        })
        .settle()
}

#[test]
fn it_joins_a_running_container_and_is_not_restarted() {
    let transcript = debug(&mut up(), "web")
        .exits("debug", 1)
        .settle()
        .restart_agent()
        .settle()
        .transcript();
    expect![[r#"
        -- debug is added
        EnsureImage debug#0
        Start debug#0
        = Running; web running ready; debug running
        -- debug exits with 1
        = Running; web running ready; debug (Error 1)
        -- the agent restarts
        SetUpVolumes
        = Running; web running ready; debug (Error 1)
    "#]]
    .assert_eq(&transcript);
}

#[test]
fn it_is_not_started_again_after_its_removal_from_the_engine() {
    let remove = |story: &mut Story| story.observed.forget(&story.id("debug"));
    let transcript = debug(&mut up(), "")
        .then("debug is removed", remove)
        .settle()
        .transcript();
    expect![[r#"
        -- debug is added
        EnsureImage debug#0
        Start debug#0
        = Running; web running ready; debug running
        -- debug is removed
        = Running; web running ready; debug (ContainerStatusUnknown 137)
    "#]]
    .assert_eq(&transcript);
}

#[test]
fn a_crashing_pod_gets_a_holder_so_that_it_outlasts_the_crashes() {
    let transcript = debug(&mut backing_off(), "")
        .pass(10)
        .settle()
        .exits("web", 1)
        .settle()
        .transcript();
    expect![[r#"
        -- debug is added
        StartHolder + EnsureImage debug#0
        Start debug#0
        = Running; web [CrashLoopBackOff: back-off 10s restarting failed container=web pod=web_default(u1)] restarts=1 last=(Error 1); debug running; again in 10s
        -- 10 s later
        EnsureImage web#2
        Start web#2 (crash 2)
        Remove web-1
        = Running; web running ready restarts=2 last=(Error 1); debug running
        -- web exits with 1
        ! BackOff: Back-off restarting failed container web
        = Running; web [CrashLoopBackOff: back-off 20s restarting failed container=web pod=web_default(u1)] restarts=2 last=(Error 1); debug running; again in 20s
    "#]].assert_eq(&transcript);
}

#[test]
fn it_ends_with_the_container_whose_network_it_joined() {
    let transcript = debug(&mut up(), "")
        .exits("web", 1)
        .settle()
        .pass(10)
        .settle()
        .transcript();
    expect![[r#"
        -- debug is added
        EnsureImage debug#0
        Start debug#0
        = Running; web running ready; debug running
        -- web exits with 1
        Stop debug in 2s + EmitEvent SandboxChanged: Pod sandbox changed, it will be killed and re-created. + EnsureImage web#1
        StartHolder
        Start web#1 (crash 1)
        = Running; web running ready restarts=1 last=(Error 1); debug (Error 143)
        -- 10 s later
        = Running; web running ready restarts=1 last=(Error 1); debug (Error 143)
    "#]].assert_eq(&transcript);
}

#[test]
fn it_waits_for_its_target() {
    let transcript = debug(&mut backing_off(), "web").pass(10).settle().transcript();
    expect![[r#"
        -- debug is added
        StartHolder + EnsureImage debug#0
        = Running; web [CrashLoopBackOff: back-off 10s restarting failed container=web pod=web_default(u1)] restarts=1 last=(Error 1); debug [ContainerCreating: its target, the container web, is not running]; again in 10s
        -- 10 s later
        EnsureImage web#2
        Start web#2 (crash 2)
        Start debug#0 + Remove web-1
        = Running; web running ready restarts=2 last=(Error 1); debug running
    "#]].assert_eq(&transcript);
}
