//! Tests of the whole agent on an engine that lacks something.

use serde_json::json;
use skep_agent_runtime::{Container, EngineInfo, RunState};
use skep_api::{
    Node,
    node_limits::Limit,
    stack::{ENGINE_SOCKET, NETWORK_OPTIONS},
};

use super::{
    scene::{Agent, Scene, is_ready, node, pod, scene, uid, until},
    server::Reports,
};

/// A node with a running pod, whose engine then restarts with these features.
async fn restarted_with(features: EngineInfo) -> Scene {
    let scene = scene(&[pod("plain").into()]).await;
    scene.server.status(&uid("plain"), "it is ready", is_ready).await;
    scene.runtime.restart_with(features);
    scene
}

fn has_reason(reports: &Reports, reason: &str) -> bool {
    let mut conditions = reports.node.iter().flat_map(|node| &node.status.conditions);
    conditions.any(|condition| condition.reason == reason)
}

fn has_event(reports: &Reports, name: &str, words: &str) -> bool {
    reports
        .events
        .iter()
        .any(|event| event.name == name && event.message.contains(words))
}

#[tokio::test]
async fn a_limit_that_is_not_enforced_is_reported_and_not_claimed() {
    let scene = restarted_with(EngineInfo {
        unenforced: vec![Limit::Memory],
        warnings: vec!["no swap limit".to_owned()],
        ..EngineInfo::default()
    })
    .await;
    let server = &scene.server;
    server
        .until("the node says so", |reports| has_reason(reports, "NoMemoryLimit"))
        .await;
    let mut limited = pod("limited");
    limited.spec.containers[0].resources =
        serde_json::from_value(json!({ "limits": { "memory": "32Mi" } })).unwrap();
    server.upsert(&[limited.into()]).await;
    let status = server.status(&uid("limited"), "it is ready", is_ready).await;
    assert!(status.container_statuses[0].resources.is_none());
    let has_events = |reports: &Reports| {
        has_event(reports, "limited", "cgroup_enable=memory") && has_event(reports, "n1", "no swap limit")
    };
    server.until("events say so", has_events).await;
    scene.runtime.restart_with(EngineInfo::default());
    server
        .until("the condition goes", |reports| {
            !has_reason(reports, "NoMemoryLimit")
        })
        .await;
    scene.agent.stop().await;
}

fn snap() -> EngineInfo {
    EngineInfo {
        unsupported: Some("it is a snap".to_owned()),
        ..EngineInfo::default()
    }
}

#[tokio::test]
async fn an_unsupported_engine_that_runs_the_nodes_pods_stays_in_use() {
    let scene = restarted_with(snap()).await;
    let server = &scene.server;
    server
        .until("it warns", |reports| has_event(reports, "n1", "it is a snap"))
        .await;
    server.upsert(&[pod("later").into()]).await;
    server.status(&uid("later"), "it is ready", is_ready).await;
    scene.agent.stop().await;
}

#[tokio::test]
async fn a_node_is_not_ready_while_its_engine_is_unsupported() {
    let scene = scene(&[]).await;
    scene.runtime.restart_with(snap());
    let server = &scene.server;
    let is_node_ready = |reports: &Reports| reports.node.as_ref().is_some_and(Node::is_ready);
    let reports = server
        .until("it is refused", |reports| {
            has_reason(reports, "UnsupportedEngine")
        })
        .await;
    assert!(!is_node_ready(&reports));
    scene.runtime.restart_with(EngineInfo::default());
    server.until("the node is ready", is_node_ready).await;
    scene.agent.stop().await;
}

#[tokio::test]
async fn a_container_that_may_lack_one_of_its_networks_is_created_again() {
    for (networks, creations) in [
        (json!([{"name": "a"}]), 1),
        (json!([{"name": "a"}, {"name": "b"}]), 2),
    ] {
        let mut web = pod("web");
        let options = json!({"engineNetworks": networks}).to_string();
        web.metadata
            .annotations
            .insert(NETWORK_OPTIONS.to_owned(), options);
        web.spec.volumes =
            serde_json::from_value(json!([{"name": "engine", "hostPath": {"path": ENGINE_SOCKET}}])).unwrap();
        let scene = scene(&[web.clone().into()]).await;
        scene.server.status(&uid("web"), "it is ready", is_ready).await;
        scene.agent.stop().await;
        // As if the agent had ended before the start.
        let container = scene.runtime.all().remove(0);
        scene.runtime.put(Container {
            state: RunState::Created,
            pid: 0,
            ..container
        });

        let agent = Agent::start(&scene.dir, &scene.runtime);
        scene
            .server
            .until("a second session stands", |reports| reports.sessions == 2)
            .await;
        scene.server.snapshot(&[node(), web.into()]).await;
        until("it runs", || scene.runtime.running().len() == 1).await;
        assert_eq!(scene.runtime.calls().0, creations);
        assert_eq!(scene.runtime.all().len(), 1);
        agent.stop().await;
    }
}
