//! Golden transcripts of restarts and their back-off.

use std::{collections::BTreeMap, sync::Arc};

use expect_test::expect;

use super::check;
use crate::pods::lifecycle::{
    Probed,
    fixture::{Story, one, story},
};

#[test]
fn a_container_that_ends_at_once_crash_loops_from_ten_seconds_up() {
    let mut story = one("");
    story.settle();
    story.transcript();
    check(
        story
            .exits("web", 1)
            .settle()
            .exits("web", 1)
            .settle()
            .pass(10)
            .settle(),
        &expect![[r#"
        -- web exits with 1
        EnsureImage web#1
        Start web#1 (crash 1)
        = Running; web running ready restarts=1 last=(Error 1)
        -- web exits with 1
        ! BackOff: Back-off restarting failed container web
        = Running; web [CrashLoopBackOff: back-off 10s restarting failed container=web pod=web_default(u1)] restarts=1 last=(Error 1); again in 10s
        -- 10 s later
        EnsureImage web#2
        Start web#2 (crash 2)
        Remove web-1
        = Running; web running ready restarts=2 last=(Error 1)
    "#]],
    );
    check(
        story.exits("web", 1).settle(),
        &expect![[r#"
        -- web exits with 1
        ! BackOff: Back-off restarting failed container web
        = Running; web [CrashLoopBackOff: back-off 20s restarting failed container=web pod=web_default(u1)] restarts=2 last=(Error 1); again in 20s
    "#]],
    );
}

#[test]
fn ten_minutes_of_running_forgive_the_crashes() {
    let mut story = one("");
    story
        .settle()
        .exits("web", 1)
        .settle()
        .exits("web", 1)
        .settle()
        .pass(10)
        .settle();
    story.transcript();
    check(
        story.pass(600).exits("web", 1).settle(),
        &expect![[r#"
        -- 600 s later
        -- web exits with 1
        EnsureImage web#3
        Start web#3
        Remove web-2
        = Running; web running ready restarts=3 last=(Error 1)
    "#]],
    );
}

#[test]
fn a_restart_policy_decides_what_is_over() {
    let run = |policy: &str, code| {
        let mut story = one(&format!(r#""restartPolicy": "{policy}","#));
        story.settle();
        story.transcript();
        story.exits("web", code).settle().transcript()
    };
    expect![[r#"
        -- web exits with 0
        FreeAddress
        = Succeeded; web (Completed 0)
    "#]]
    .assert_eq(&run("Never", 0));
    expect![[r#"
        -- web exits with 3
        FreeAddress
        = Failed; web (Error 3)
    "#]]
    .assert_eq(&run("Never", 3));
    expect![[r#"
        -- web exits with 0
        FreeAddress
        = Succeeded; web (Completed 0)
    "#]]
    .assert_eq(&run("OnFailure", 0));
    expect![[r#"
        -- web exits with 3
        EnsureImage web#1
        Start web#1 (crash 1)
        = Running; web running ready restarts=1 last=(Error 3)
    "#]]
    .assert_eq(&run("OnFailure", 3));
}

#[test]
fn a_program_that_is_not_there_is_reported_and_tried_again() {
    let mut story = one("");
    story.cannot_start.insert("web".to_owned());
    check(
        story.settle().pass(2).settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage web#0
        Start web#0
        EnsureImage web#1
        Start web#1 (crash 1)
        = Running; web [RunContainerError: no such file: /bin/nope] restarts=1 last=(StartError 128); again in 2s
        -- 2 s later
        ! BackOff: Back-off restarting failed container web
        = Running; web [CrashLoopBackOff: back-off 10s restarting failed container=web pod=web_default(u1)] restarts=1 last=(StartError 128); again in 8s
    "#]],
    );
}

#[test]
fn a_changed_image_replaces_the_container_without_back_off() {
    let mut story = one("");
    let hashes = |hash: &str| Arc::new(BTreeMap::from([("web".to_owned(), hash.to_owned())]));
    story.desired.hashes = hashes("1");
    story.settle();
    story.transcript();
    story.then("another image", |story| story.desired.hashes = hashes("2"));
    check(
        story.settle(),
        &expect![[r#"
        -- another image
        Stop web in 30s + EmitEvent Killing: Container web definition changed, will be restarted
        EnsureImage web#1
        Start web#1
        = Running; web running ready restarts=1 last=(Error 143)
    "#]],
    );
}

#[test]
fn a_failed_liveness_probe_restarts_the_container_in_the_probes_own_grace() {
    let probe = r#"{"tcpSocket": {"port": 80}, "terminationGracePeriodSeconds": 7}"#;
    let spec = format!(r#""containers": [{{"name": "web", "image": "web:v1", "livenessProbe": {probe}}}]"#);
    let mut story = story(&spec);
    story.settle();
    story.transcript();
    story.then("the probe fails for good", |story| {
        let failed = Probed {
            failed: Some("liveness"),
            ..Probed::default()
        };
        let id = story.id("web");
        story.observed.probes.insert(id, failed);
    });
    check(
        story.settle(),
        &expect![[r#"
        -- the probe fails for good
        Stop web in 7s + EmitEvent Killing: Container web failed liveness probe, will be restarted
        EnsureImage web#1
        Start web#1 (crash 1)
        = Running; web running ready restarts=1 last=(Error 143)
    "#]],
    );
}

#[test]
fn only_the_last_dead_run_is_kept() {
    let mut story = one("");
    story.settle();
    for _ in 0..3 {
        story.exits("web", 1).settle().pass(300).settle();
    }
    let attempts: Vec<u32> = story.observed.runs["web"].iter().map(|run| run.attempt).collect();
    assert_eq!(attempts, [2, 3]);
}

#[test]
fn a_container_that_is_dead_or_to_be_restarted_is_not_ready_while_the_engine_hangs() {
    let symptoms: [fn(&mut Story); 2] = [
        |story| story.observed.dead = Arc::new([story.id("web")].into()),
        |story| {
            let failed = Probed {
                failed: Some("liveness"),
                ..Probed::default()
            };
            story.observed.probes.insert(story.id("web"), failed);
        },
    ];
    for symptom in symptoms {
        let mut story = one("");
        assert!(story.settle().observed.status.container_statuses[0].ready);
        story.hangs = true;
        symptom(&mut story);
        let web = &story.settle().observed.status.container_statuses[0];
        assert!(web.state.running.is_some() && !web.ready, "{web:?}");
    }
}

/// Kubernetes' conformance test of a pod's lifecycle reads the status at this moment.
#[test]
fn a_container_stays_ready_while_it_is_stopped_for_another_image() {
    let mut story = one("");
    let hashes = |hash: &str| Arc::new(BTreeMap::from([("web".to_owned(), hash.to_owned())]));
    story.desired.hashes = hashes("old");
    story.settle();
    story.hangs = true;
    story.desired.hashes = hashes("new");
    let observed = &story.settle().observed;
    assert_eq!(observed.stopping.len(), 1);
    assert!(observed.status.container_statuses[0].ready);
}
