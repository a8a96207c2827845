//! Containers that the engine calls running while their start goes on: the pod may have no network yet.

use expect_test::expect;

use super::check;
use crate::pods::lifecycle::{
    HOLDER,
    fixture::{Story, one, story},
};

/// Shows the pod before and after the end of a start.
fn around_start<'a>(story: &'a mut Story, container: &str) -> &'a mut Story {
    story.starts_slowly(container).settle();
    story.then("the start ends", |story| story.observed.working.clear());
    story.settle()
}

#[test]
fn a_container_is_neither_running_nor_ready_before_its_start_ends() {
    check(
        around_start(&mut one(""), "web"),
        &expect![[r#"
        SetUpVolumes + TakeAddress
        = Pending; web [ContainerCreating]
        -- the start ends
        = Running; web running ready
    "#]],
    );
}

#[test]
fn a_hook_waits_for_the_end_of_the_start() {
    let spec = r#""containers": [{"name": "web", "image": "i", "lifecycle": {"postStart": {"exec": {"command": ["x"]}}}}]"#;
    check(
        around_start(&mut story(spec), "web"),
        &expect![[r#"
        SetUpVolumes + TakeAddress
        = Pending; web [ContainerCreating]
        -- the start ends
        PostStart web
        = Running; web running ready
    "#]],
    );
}

#[test]
fn containers_wait_for_the_end_of_the_holders_start() {
    let spec = r#""containers": [{"name": "a", "image": "i"}, {"name": "b", "image": "i"}]"#;
    check(
        around_start(&mut story(spec), HOLDER),
        &expect![[r#"
        SetUpVolumes + TakeAddress + EnsureImage a#0 + EnsureImage b#0
        = Pending; a [ContainerCreating]; b [ContainerCreating]
        -- the start ends
        Start a#0 + Start b#0
        = Running; a running ready; b running ready
    "#]],
    );
}

#[test]
fn containers_wait_for_the_end_of_a_sidecars_start() {
    let mut story = story(
        r#""initContainers": [{"name": "proxy", "image": "i", "restartPolicy": "Always"}],
           "containers": [{"name": "web", "image": "i"}]"#,
    );
    story.starts_slowly(HOLDER).observed.working.clear();
    check(
        around_start(&mut story, "proxy"),
        &expect![[r#"
        SetUpVolumes + TakeAddress
        = Pending; proxy [PodInitializing]; web [PodInitializing]
        -- the start ends
        EnsureImage web#0
        Start web#0
        = Running; proxy running ready; web running ready
    "#]],
    );
}
