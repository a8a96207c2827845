//! Golden transcripts of a pod's startup.

mod gated;
mod recovery;
mod restarts;

use expect_test::{Expect, expect};
use skep_agent_runtime::RunState;

use super::{
    Probed,
    fixture::{Story, one, story},
};

fn check(story: &mut Story, expected: &Expect) {
    expected.assert_eq(&story.transcript());
}

#[test]
fn a_pod_starts_with_volumes_address_image_container() {
    check(
        one("").settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage web#0
        Start web#0
        = Running; web running ready
    "#]],
    );
}

#[test]
fn a_step_while_work_is_going_on_plans_nothing_twice() {
    let mut story = one("");
    story.hangs = true;
    check(
        story.settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage web#0
        = Pending; web [ContainerCreating]
    "#]],
    );
}

#[test]
fn init_containers_run_one_by_one_before_the_others() {
    let mut story = story(
        r#""initContainers": [{"name": "a", "image": "i"}, {"name": "b", "image": "i"}],
           "containers": [{"name": "web", "image": "web:v1"}]"#,
    );
    check(
        story.settle().exits("a", 0).settle().exits("b", 0).settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage a#0
        Start a#0
        = Pending; a running; b [PodInitializing]; web [PodInitializing]
        -- a exits with 0
        EnsureImage b#0
        Start b#0
        = Pending; a (Completed 0) ready; b running; web [PodInitializing]
        -- b exits with 0
        EnsureImage web#0
        Start web#0
        = Running; a (Completed 0) ready; b (Completed 0) ready; web running ready
    "#]],
    );
}

#[test]
fn an_init_container_that_fails_is_tried_again_or_fails_the_pod() {
    let spec = r#""initContainers": [{"name": "a", "image": "i"}], "containers": [{"name": "web", "image": "web:v1"}]"#;
    check(
        story(spec).settle().exits("a", 1).settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage a#0
        Start a#0
        = Pending; a running; web [PodInitializing]
        -- a exits with 1
        EnsureImage a#1
        Start a#1 (crash 1)
        = Pending; a running restarts=1 last=(Error 1); web [PodInitializing]
    "#]],
    );
    let never = format!(r#""restartPolicy": "Never", {spec}"#);
    check(
        story(&never).settle().exits("a", 1).settle().pass(60).settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage a#0
        Start a#0
        = Pending; a running; web [PodInitializing]
        -- a exits with 1
        FreeAddress
        = Failed; a (Error 1); web [PodInitializing]
        -- 60 s later
        = Failed; a (Error 1); web [PodInitializing]
    "#]],
    );
}

#[test]
fn containers_that_share_an_address_get_a_holder_first() {
    let spec = r#""containers": [{"name": "web", "image": "web:v1"}, {"name": "log", "image": "log:v1"}]"#;
    let mut story = story(spec);
    check(
        story.settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage web#0 + EnsureImage log#0
        StartHolder
        Start web#0 + Start log#0
        = Running; web running ready; log running ready
    "#]],
    );
    story.then("the holder dies", |story| {
        let now = story.now;
        let holder = story.observed.holder.as_mut().unwrap();
        holder.state = RunState::Exited {
            code: 137,
            oom_killed: false,
            message: String::new(),
            started: None,
            finished: now,
        };
    });
    check(
        story.settle(),
        &expect![[r#"
        -- the holder dies
        Stop log in 30s + Stop web in 30s + EmitEvent SandboxChanged: Pod sandbox changed, it will be killed and re-created.
        Remove holder-1 + EnsureImage web#1 + EnsureImage log#1
        StartHolder
        Start web#1 (crash 1) + Start log#1 (crash 1)
        = Running; web running ready restarts=1 last=(Error 143); log running ready restarts=1 last=(Error 143)
    "#]],
    );
}

#[test]
fn a_missing_image_backs_off_with_the_engines_message() {
    let mut story = one("");
    story.no_image.insert("web".to_owned());
    check(
        story.settle().pass(2).settle().pass(8).settle().pass(20).settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage web#0
        = Pending; web [ErrImagePull: no route to registry]; again in 2s
        -- 2 s later
        ! BackOff: Back-off pulling image "web:v1"
        = Pending; web [ImagePullBackOff: Back-off pulling image "web:v1": no route to registry]; again in 8s
        -- 8 s later
        EnsureImage web#0
        = Pending; web [ErrImagePull: no route to registry]; again in 2s
        -- 20 s later
        ! BackOff: Back-off pulling image "web:v1"
        EnsureImage web#0
        = Pending; web [ErrImagePull: no route to registry]; again in 2s
    "#]],
    );
    story.no_image.clear();
    check(
        story.pass(40).settle(),
        &expect![[r#"
        -- 40 s later
        ! BackOff: Back-off pulling image "web:v1"
        EnsureImage web#0
        Start web#0
        = Running; web running ready
    "#]],
    );
}

#[test]
fn a_container_is_ready_when_its_probes_pass() {
    let probe = r#"{"tcpSocket": {"port": 80}}"#;
    let spec = format!(
        r#""containers": [{{"name": "web", "image": "web:v1", "readinessProbe": {probe}, "startupProbe": {probe}}}]"#
    );
    let mut story = story(&spec);
    let probe_result = |started, ready| {
        move |story: &mut Story| {
            let id = story.id("web");
            story.observed.probes.insert(
                id,
                Probed {
                    started,
                    ready,
                    failed: None,
                },
            );
        }
    };
    story.settle();
    story.transcript();
    story
        .settle()
        .then("it has started", probe_result(Some(true), None))
        .settle();
    story
        .then("it is ready", probe_result(Some(true), Some(true)))
        .settle();
    story
        .then("it is not ready", probe_result(Some(true), Some(false)))
        .settle();
    check(
        &mut story,
        &expect![[r#"
        = Running; web running
        -- it has started
        = Running; web running
        -- it is ready
        = Running; web running ready
        -- it is not ready
        = Running; web running
    "#]],
    );
}

#[test]
fn a_container_does_not_run_before_its_post_start_hook_is_over() {
    let hook = r#"{"postStart": {"exec": {"command": ["true"]}}}"#;
    let spec = format!(r#""containers": [{{"name": "web", "image": "web:v1", "lifecycle": {hook}}}]"#);
    check(
        story(&spec).settle(),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage web#0
        Start web#0
        PostStart web
        = Running; web running ready
    "#]],
    );
    let mut bad = story(&spec);
    bad.bad_hook.insert("web".to_owned());
    bad.settle();
    let transcript = bad.transcript();
    assert!(
        transcript.contains("EmitEvent Killing: FailedPostStartHook"),
        "{transcript}"
    );
}

#[test]
fn changed_config_maps_refresh_the_volumes_of_a_running_pod() {
    let mut story = one("");
    story.settle();
    story.transcript();
    story.then("a config map changes", |story| story.desired.sources = 7);
    check(
        story.settle(),
        &expect![[r#"
        -- a config map changes
        SetUpVolumes
        = Running; web running ready
    "#]],
    );
}
