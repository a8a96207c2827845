//! The server goes on without an object that crashes it, and without controllers.

use std::fs;

use serde_json::{Value, json};
use skep_grpc::metrics_client::MetricsClient;
use skep_proto::SummaryRequest;

use crate::harness::{ClientExt, Server, deployment, document};

async fn incidents(server: &Server) -> String {
    let summary = MetricsClient::new(server.channel.clone())
        .summary(SummaryRequest::default())
        .await;
    document(summary.unwrap().into_inner().summary)["incidents"].to_string()
}

async fn without_controllers() -> Server {
    Server::start_in(tempfile::tempdir().unwrap(), |config| config.controllers = false).await
}

/// Restarts the server, with its controllers, as after two crashes in this line of the journal.
async fn after_two_crashes(server: Server, step: &str) -> Server {
    let server = after_a_crash(after_a_crash(server, step).await, step).await;
    Server::start_in(server.stop().await, |_| {}).await
}

async fn after_a_crash(server: Server, step: &str) -> Server {
    let directory = server.stop().await;
    let path = directory.path().join("reconciling");
    let step = step.as_bytes();
    let mut journal = fs::read(&path).unwrap();
    journal[..step.len()].copy_from_slice(step);
    fs::write(path, journal).unwrap();
    // With controllers, the step would finish and clear the suspicion.
    Server::start_in(directory, |config| config.controllers = false).await
}

fn is_observed(deployment: &Value) -> bool {
    deployment["status"]["observedGeneration"] == deployment["metadata"]["generation"]
}

#[tokio::test]
async fn an_object_that_crashed_the_server_twice_is_set_aside_until_it_changes() {
    let server = without_controllers().await;
    for name in ["web", "zone"] {
        server.client().create_doc(deployment(name, 1)).await.unwrap();
    }
    let server = after_two_crashes(server, "deployment-controller\tDeployment\tdefault\tweb\n").await;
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

    let repaired = json!({ "spec": { "replicas": 2 } });
    client.patch_doc("deployments", "web", repaired).await.unwrap();
    client.until("deployments", "web", is_observed).await;
    assert_eq!(incidents(&server).await, "null");
}

/// The journal's line for a task's work on an object.
fn step(task: &str, object: &Value) -> String {
    format!("{task}\t\t\t{}\n", object["metadata"]["uid"].as_str().unwrap())
}

#[tokio::test]
async fn the_scheduler_passes_over_the_pods_of_a_replica_set_that_crashed_it() {
    let server = without_controllers().await;
    let mut set = deployment("web", 1);
    set["kind"] = "ReplicaSet".into();
    let pod = |name: &str| {
        let mut pod = set["spec"]["template"].clone();
        (pod["apiVersion"], pod["kind"]) = ("v1".into(), "Pod".into());
        pod["metadata"]["name"] = name.into();
        pod
    };
    let mut replica = pod("web-1");
    let mut other = pod("zone");
    other["metadata"]["labels"] = json!({});
    let client = server.client();
    client.create_doc(set).await.unwrap();
    let set = client.doc("replicasets", "web").await.unwrap();
    replica["metadata"]["ownerReferences"] = json!([{
        "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": set["metadata"]["uid"], "controller": true,
    }]);
    client.create_doc(replica).await.unwrap();
    client.create_doc(other).await.unwrap();
    let server = after_two_crashes(server, &step("default-scheduler", &set)).await;
    let client = server.client();

    // There is no node, so a pod that has had its turn is unschedulable. Both were pending in the same pass.
    let was_reconciled = |pod: &Value| pod["status"]["conditions"].to_string().contains("Unschedulable");
    client.until("pods", "zone", was_reconciled).await;
    assert!(!was_reconciled(&client.doc("pods", "web-1").await.unwrap()));
    assert!(incidents(&server).await.contains("replicaset default/web"));

    let repaired = json!({ "metadata": { "annotations": { "mended": "yes" } } });
    client.patch_doc("replicasets", "web", repaired).await.unwrap();
    client.until("pods", "web-1", was_reconciled).await;
}

#[tokio::test]
async fn a_task_passes_over_an_object_that_crashed_it() {
    let server = without_controllers().await;
    for name in ["bad", "good"] {
        let issuer = json!({
            "apiVersion": "cert-manager.io/v1", "kind": "Issuer", "metadata": { "name": name },
            "spec": { "selfSigned": {} },
        });
        server.client().create_doc(issuer).await.unwrap();
    }
    let server = after_two_crashes(server, "certificates\tIssuer\tdefault\tbad\n").await;
    let client = server.client();

    let is_checked = |issuer: &Value| issuer["status"]["conditions"].is_array();
    client.until("issuers", "good", is_checked).await;
    assert!(!is_checked(&client.doc("issuers", "bad").await.unwrap()));
    assert!(incidents(&server).await.contains("issuer default/bad"));

    let repaired = json!({ "metadata": { "annotations": { "mended": "yes" } } });
    client.patch_doc("issuers", "bad", repaired).await.unwrap();
    client.until("issuers", "bad", is_checked).await;
}

#[tokio::test]
async fn a_server_without_controllers_serves_the_api_and_reports_its_mode() {
    let server = without_controllers().await;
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
