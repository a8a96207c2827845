//! Tests of in-place resize.

use std::sync::Arc;

use expect_test::expect;
use serde_json::json;
use skep_api::{Condition, Pod};

use super::fixture::{Story, story};

fn running() -> Story {
    let mut story = story(
        r#""containers": [{"name": "web", "image": "web:v1", "resources": {"limits": {"cpu": "1", "memory": "1Gi"}},
           "resizePolicy": [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]}]"#,
    );
    story.settle().transcript();
    story
}

fn limit(story: &mut Story, resource: &str, amount: &str) {
    let container = &mut Arc::make_mut(&mut story.desired.pod).spec.containers[0];
    container
        .resources
        .limits
        .insert(resource.to_owned(), amount.parse().unwrap());
}

#[test]
fn a_container_is_resized_in_place_unless_its_policy_restarts_it() {
    let mut story = running();
    story.then("more cpu", |story| limit(story, "cpu", "2")).settle();
    story
        .then("more memory", |story| limit(story, "memory", "2Gi"))
        .settle();
    expect![[r"
        -- more cpu
        Resize web
        = Running; web running ready
        -- more memory
        Stop web in 30s + EmitEvent Killing: Container web definition changed, will be restarted
        EnsureImage web#1
        Start web#1
        = Running; web running ready restarts=1 last=(Error 143)
    "]]
    .assert_eq(&story.transcript());
}

#[test]
fn the_status_has_the_former_resources_until_the_engine_takes_the_new_ones() {
    let mut story = running();
    let transcript = |story: &Story| {
        let status = &story.observed.status;
        let condition = Condition::find(&status.conditions, Pod::RESIZE_IN_PROGRESS);
        json!([
            json!(status.container_statuses[0].resources)["limits"]["cpu"],
            condition.map(|one| &one.message)
        ])
    };
    story.engine_fails = Some("no");
    limit(&mut story, "cpu", "2");
    assert_eq!(transcript(story.settle()), json!(["1", "no"]));
    story.engine_fails = None;
    assert_eq!(transcript(story.pass(1).settle()), json!(["2", null]));
}
