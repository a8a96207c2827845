//! Tests of the orderly shutdown, through the local API.

use skep_agent_runtime::RunState;
use skep_api::{Node, PodPhase, PodStatus, Time};
use skep_proto::ShutdownRequest;
use tempfile::TempDir;
use tonic::Status;

use super::{
    FakeRuntime,
    offline_tests::{CutOff, local},
    scene::{is_ready, pod, scene, uid, until},
};

async fn request(dir: &TempDir, cancel: bool) -> Result<(), Status> {
    let request = ShutdownRequest {
        grace_period_millis: 20_000,
        cancel,
    };
    local(dir).await.shutdown(request).await.map(drop)
}

fn is_suspended(status: &PodStatus) -> bool {
    status.conditions.iter().any(|one| one.reason == Node::SHUTDOWN)
}

fn stopped_at(runtime: &FakeRuntime, pod: &str) -> Time {
    let container = runtime.all().into_iter().find(|one| one.name.contains(pod));
    match container.unwrap().state {
        RunState::Exited { finished, .. } => finished,
        state => panic!("{pod} is {state:?}"),
    }
}

#[tokio::test]
async fn pods_stop_by_priority_and_run_again_when_the_shutdown_is_cancelled() {
    let mut database = pod("database");
    database.spec.priority = Some(1000);
    let scene = scene(&[database.into(), pod("shop").into()]).await;
    for name in ["database", "shop"] {
        scene.server.status(&uid(name), "it runs", is_ready).await;
    }
    request(&scene.dir, false).await.unwrap();
    assert!(stopped_at(&scene.runtime, "shop") < stopped_at(&scene.runtime, "database"));
    let server = &scene.server;
    server
        .until("the node shuts down", |reports| {
            reports.node.as_ref().is_some_and(Node::is_shutting_down)
        })
        .await;
    server.upsert(&[pod("late").into()]).await;
    server.status(&uid("late"), "it waits", is_suspended).await;
    let status = server.status(&uid("shop"), "it waits", is_suspended).await;
    assert_eq!(status.phase, PodPhase::Running);
    assert!(scene.runtime.running().is_empty());

    request(&scene.dir, true).await.unwrap();
    for name in ["database", "shop", "late"] {
        server.status(&uid(name), "it runs", is_ready).await;
    }
    server
        .until("the node is ready", |reports| {
            reports.node.as_ref().is_some_and(Node::is_ready)
        })
        .await;
}

#[tokio::test]
async fn a_node_without_a_server_shuts_down_again_and_again_without_a_back_off() {
    let node = CutOff::after(&[pod("shop").into()], &["shop"]).await;
    // As crashes, the later stops would delay the start for longer than `until` waits.
    for _ in 0..5 {
        let agent = node.start();
        until("the pod runs", || node.runtime.running().len() == 1).await;
        request(&node.dir, false).await.unwrap();
        assert!(node.runtime.running().is_empty());
        agent.stop().await;
    }
}

#[tokio::test]
async fn a_shutdown_fails_if_pods_may_still_run() {
    let scene = scene(&[pod("shop").into()]).await;
    scene.server.status(&uid("shop"), "it runs", is_ready).await;
    scene.runtime.set_away(true);
    let error = request(&scene.dir, false).await.unwrap_err();
    assert!(error.message().contains("pods may still run"), "{error}");
    scene.runtime.set_away(false);
    request(&scene.dir, false).await.unwrap();
    assert!(scene.runtime.running().is_empty());
}
