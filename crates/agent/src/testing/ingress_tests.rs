//! The proxy for Ingresses: when it runs, and its reports to servers. A script stands in for it.

use std::{fs, os::unix::fs::PermissionsExt};

use serde_json::json;
use skep_agent_node::config::{AgentConfig, IngressConfig, PodNetwork};
use skep_api::{NodeIngress, Object};
use tempfile::TempDir;

use super::{
    FakeRuntime, FakeServer,
    scene::{self, Agent, node, socket, until},
    server::Reports,
};

/// Has one of its ports, follows revision 7, and ends when signalled through a file.
const PROXY: &str = r#"#!/bin/sh
echo started >> DIRECTORY/starts
echo '{"listening":{"http":"0.0.0.0:80","https":null}}'
echo '{"unavailable":{"address":"0.0.0.0:443","message":"it is taken"}}'
echo '{"traffic":{"namespace":"shop","ingress":"front","host":"","path":"/","answers":[0,3,0,0,1],"bytes":0,"micros":9000}}'
while [ ! -e DIRECTORY/applied ]; do sleep 0.01; done
echo '{"applied":7}'
while [ ! -e DIRECTORY/crash ]; do sleep 0.01; done
rm DIRECTORY/crash
"#;

fn config(dir: &TempDir) -> AgentConfig {
    let program = dir.path().join("proxy");
    fs::write(
        &program,
        PROXY.replace("DIRECTORY", &dir.path().display().to_string()),
    )
    .unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    AgentConfig {
        pod_network: PodNetwork::Own,
        ingress: Some(IngressConfig {
            program,
            ..IngressConfig::default()
        }),
        ..scene::config(dir)
    }
}

#[tokio::test]
async fn a_proxy_runs_while_there_is_an_ingress_and_servers_receive_its_reports() {
    let dir = tempfile::tempdir().unwrap();
    let server = FakeServer::listen(&socket(&dir));
    let runtime = std::sync::Arc::new(FakeRuntime::new(&[]));
    let agent = Agent::start_with(config(&dir), &runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node()]).await;
    let ingress: Object = serde_json::from_value(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": { "name": "front", "namespace": "shop" },
    }))
    .unwrap();
    server.network(&[ingress], 7).await;
    let serves = |reports: &Reports| reports.node.as_ref().and_then(|node| node.status.ingress.clone());
    let expected = NodeIngress {
        http_port: 80,
        https_port: 0,
        gateways: true,
        message: "port 443: it is taken".to_owned(),
    };
    server
        .until("the node says how it serves", |reports| {
            serves(reports) == Some(expected.clone())
        })
        .await;
    let has_event = |reports: &Reports| {
        reports
            .events
            .iter()
            .any(|event| event.reason == "IngressPortTaken")
    };
    let reports = server.until("there is an event", has_event).await;
    assert_eq!(
        reports.network_applied, 0,
        "the proxy does not follow the revision yet"
    );
    fs::write(dir.path().join("applied"), "").unwrap();
    server
        .until("the node has the revision", |reports| {
            reports.network_applied == 7
        })
        .await;

    let starts = || {
        fs::read_to_string(dir.path().join("starts"))
            .unwrap_or_default()
            .lines()
            .count()
    };
    assert_eq!(starts(), 1);
    fs::write(dir.path().join("crash"), "").unwrap();
    until("it is started again", || starts() == 2).await;

    server.network(&[], 8).await;
    server
        .until("the node serves nothing", |reports| serves(reports).is_none())
        .await;
    server
        .until("the node has the next revision", |reports| {
            reports.network_applied == 8
        })
        .await;
    agent.stop().await;
}
