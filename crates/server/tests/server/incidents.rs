//! The server goes on without an object that crashes it, and without controllers.

use std::fs;

use serde_json::{Value, json};
use skep_grpc::metrics_client::MetricsClient;
use skep_proto::SummaryRequest;

use crate::harness::{Ask, Server, deployment, document};

async fn incidents(server: &Server) -> String {
    let summary = MetricsClient::new(server.channel.clone())
        .summary(SummaryRequest {})
        .await;
    document(summary.unwrap().into_inner().summary)["incidents"].to_string()
}

/// Restarts the server with the journal that a crash in the deployment `web` leaves.
async fn after_a_crash(server: Server) -> Server {
    let folder = server.stop().await;
    let (path, step) = (
        folder.path().join("reconciling"),
        b"deployment-controller\tDeployment\tdefault\tweb\n",
    );
    let mut journal = fs::read(&path).unwrap();
    journal[..step.len()].copy_from_slice(step);
    fs::write(path, journal).unwrap();
    // With controllers, the step would finish and clear the suspicion.
    Server::start_in(folder, |config| config.controllers = false).await
}

fn is_observed(deployment: &Value) -> bool {
    deployment["status"]["observedGeneration"] == deployment["metadata"]["generation"]
}

#[tokio::test]
async fn an_object_that_crashed_the_server_twice_is_set_aside_until_it_changes() {
    let server = Server::start_in(tempfile::tempdir().unwrap(), |config| config.controllers = false).await;
    for name in ["web", "zone"] {
        server.client().create_doc(deployment(name, 1)).await.unwrap();
    }
    let server = after_a_crash(after_a_crash(server).await).await;
    let server = Server::start_in(server.stop().await, |_| {}).await;
    let client = server.client();

    // Keys are reconciled in order, so `web` has had its turn.
    client.until("deployments", "zone", is_observed).await;
    assert!(!is_observed(&client.doc("deployments", "web").await.unwrap()));
    let reported = incidents(&server).await;
    assert!(
        reported.contains("deployment default/web") && reported.contains("SET ASIDE"),
        "{reported}"
    );
    let events = client.docs("events", "").await;
    let event = events.iter().find(|event| event["reason"] == "SetAside").unwrap();
    assert_eq!(event["involvedObject"]["name"], "web");

    let mended = json!({ "spec": { "replicas": 2 } });
    client.patch_doc("deployments", "web", mended).await.unwrap();
    client.until("deployments", "web", is_observed).await;
    assert_eq!(incidents(&server).await, "null");
}

#[tokio::test]
async fn a_server_without_controllers_serves_the_api_and_says_so() {
    let server = Server::start_in(tempfile::tempdir().unwrap(), |config| config.controllers = false).await;
    let client = server.client();
    client.create_doc(deployment("web", 1)).await.unwrap();
    client.create_doc(deployment("bad", 1)).await.unwrap();
    client.delete_named("deployments", "bad").await.unwrap();
    let is_recorded = |map: &Value| !map.is_null();
    client.until("configmaps", "skep-incidents", is_recorded).await;
    assert!(incidents(&server).await.contains("--no-controllers"));
    assert_eq!(client.docs("replicasets", "").await, Vec::<Value>::new());

    let server = Server::start_in(server.stop().await, |_| {}).await;
    server.client().until("deployments", "web", is_observed).await;
    assert_eq!(incidents(&server).await, "null");
}
