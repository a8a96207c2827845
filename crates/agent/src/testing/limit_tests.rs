//! Tests of the whole agent: extreme numbers, and a configured address that the machine lacks.

use std::sync::Arc;

use serde_json::json;
use skep_agent_node::config::{AgentConfig, NodeIp};
use skep_api::{NodeAddressType, NodeConditionType};

use super::{
    FakeRuntime, FakeServer,
    scene::{Agent, config, is_ready, pod, scene, socket, uid, until},
};

#[tokio::test]
async fn a_pod_with_the_largest_durations_starts_and_can_be_killed() {
    let mut extreme = pod("extreme");
    extreme.spec.termination_grace_period_seconds = i64::MAX;
    extreme.spec.active_deadline_seconds = Some(i64::MAX);
    let probe = json!({
        "exec": { "command": ["true"] }, "initialDelaySeconds": i32::MAX, "periodSeconds": i32::MAX,
        "timeoutSeconds": i32::MAX, "terminationGracePeriodSeconds": i64::MAX,
    });
    let container = &mut extreme.spec.containers[0];
    container.liveness_probe = serde_json::from_value(probe).unwrap();
    container.lifecycle =
        serde_json::from_value(json!({ "preStop": { "sleep": { "seconds": i64::MAX } } })).unwrap();
    let scene = scene(&[extreme.clone().into()]).await;
    scene
        .server
        .status(&uid("extreme"), "it is ready", is_ready)
        .await;
    extreme.metadata.deletion_timestamp = Some(skep_agent_node::clock::now());
    scene.server.upsert(&[extreme.clone().into()]).await;
    let is_killed =
        |reports: &super::server::Reports| reports.events.iter().any(|event| event.reason == "Killing");
    scene.server.until("its hook runs", is_killed).await;
    extreme.metadata.deletion_grace_period_seconds = Some(0);
    scene.server.upsert(&[extreme.into()]).await;
    until("its container has ended", || scene.runtime.running().is_empty()).await;
    scene.agent.stop().await;
}

#[tokio::test]
async fn a_node_is_not_ready_with_an_address_that_its_machine_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let server = FakeServer::listen(&socket(&dir));
    let config = AgentConfig {
        node_ip: NodeIp::Address([203, 0, 113, 77].into()),
        ..config(&dir)
    };
    let agent = Agent::start_with(config, &Arc::new(FakeRuntime::new(&[])));
    let node = server
        .until("it registers", |reports| reports.node.is_some())
        .await
        .node
        .unwrap();
    let ready = skep_api::NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
    assert_eq!(ready.unwrap().reason, "NodeAddressMissing");
    assert!(!node.is_ready());
    assert!(
        node.status
            .addresses
            .iter()
            .all(|address| address.r#type != NodeAddressType::InternalIP)
    );
    agent.stop().await;
}
