//! Tests of pods that the node does not run as they are.

use serde_json::{Value, json};
use skep_api::{Condition, Object, Pod, PodPhase, PodStatus};

use super::scene::{self, is_ready, scene, uid, until};

/// A pod with these fields in its spec, and those of `main` in its container.
fn pod(name: &str, mut spec: Value, mut main: Value) -> Pod {
    (main["name"], main["image"]) = (json!("main"), json!("web:v1"));
    spec["containers"] = json!([main]);
    Pod {
        spec: serde_json::from_value(spec).unwrap(),
        ..scene::pod(name)
    }
}

fn requesting(name: &str, cpu: &str) -> Pod {
    pod(
        name,
        json!({}),
        json!({ "resources": { "requests": { "cpu": cpu } } }),
    )
}

#[tokio::test]
async fn a_pod_that_cannot_be_run_as_stated_reports_why_and_has_no_container() {
    let cases = [
        (
            "iscsi",
            json!({ "volumes": [{ "name": "v", "iscsi": {} }] }),
            "no such driver",
        ),
        ("users", json!({ "hostUsers": false }), "hostUsers"),
        ("classless", json!({ "runtimeClassName": "none" }), "not found"),
        ("handler", json!({ "runtimeClassName": "safe" }), "no runtime for"),
        (
            "elsewhere",
            json!({ "nodeSelector": { "disk": "ssd" } }),
            "does not select this node",
        ),
    ];
    let class = json!({ "apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": { "name": "safe" }, "handler": "runsc" });
    let pods = cases
        .iter()
        .map(|(name, spec, _)| pod(name, spec.clone(), json!({})).into());
    let scene = scene(&Vec::from_iter(pods.chain(Object::from_value(class).ok()))).await;
    for (name, _, why) in cases {
        let status = scene
            .server
            .status(&uid(name), why, |status| json!(status).to_string().contains(why))
            .await;
        assert_eq!(status.phase == PodPhase::Failed, name == "elsewhere");
        scene
            .server
            .until(why, |reports| {
                reports
                    .events
                    .iter()
                    .any(|event| event.warning && event.message.contains(why))
            })
            .await;
    }
    assert!(scene.runtime.all().is_empty());
}

#[tokio::test]
async fn a_pod_ends_on_request_and_a_deferred_resize_gets_its_resources() {
    let scene = scene(&[requesting("big", "3").into(), requesting("small", "1").into()]).await;
    scene.server.status(&uid("small"), "it runs", is_ready).await;
    scene.server.upsert(&[requesting("small", "2").into()]).await;
    let has = |name: &'static str| move |status: &PodStatus| Condition::is_true(&status.conditions, name);
    let status = scene
        .server
        .status(&uid("small"), "it is deferred", has(Pod::RESIZE_PENDING))
        .await;
    assert_eq!(status.container_statuses[0].allocated_resources["cpu"].units(), 1);

    let mut ended = requesting("big", "3");
    (ended.status.phase, ended.status.reason) = (PodPhase::Failed, "Test".to_owned());
    scene.server.upsert(&[ended.into()]).await;
    scene
        .server
        .status(&uid("big"), "it has failed", |status| status.reason == "Test")
        .await;
    until("it is stopped", || scene.runtime.running().len() == 1).await;
    let status = scene
        .server
        .status(&uid("small"), "it is granted", has(Pod::RESIZE_IN_PROGRESS))
        .await;
    assert_eq!(status.container_statuses[0].allocated_resources["cpu"].units(), 2);
}
