//! Stateful sets and daemon sets, with simulated agents.

use serde_json::{Value, json};
use skep_api::convert;

use crate::{
    agent::Agent,
    harness::{Client, ClientExt, Server, object_ref},
};

fn set(kind: &str, name: &str, spec: &Value) -> Value {
    let mut document = json!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": name },
        "spec": {
            "selector": { "matchLabels": { "app": name } },
            "template": {
                "metadata": { "labels": { "app": name } },
                "spec": { "containers": [{ "name": "main", "image": "busybox:1" }] },
            },
        },
    });
    for (field, value) in spec.as_object().into_iter().flatten() {
        document["spec"][field] = value.clone();
    }
    document
}

async fn names(client: &Client, labels: &str) -> Vec<String> {
    let pods = client.docs("pods", labels).await;
    let name = |pod: &Value| pod["metadata"]["name"].as_str().unwrap_or_default().to_owned();
    let mut names: Vec<String> = pods.iter().map(name).collect();
    names.sort();
    names
}

#[tokio::test]
async fn a_stateful_set_numbers_its_pods_and_is_scaled() {
    let server = Server::start().await;
    let client = server.client();
    let _agent = Agent::connect(&server.channel, "a").await;
    let spec = json!({ "replicas": 2, "serviceName": "db" });
    client.apply_doc(set("StatefulSet", "db", &spec)).await.unwrap();
    let available = |count: i64| move |db: &Value| db["status"]["availableReplicas"] == count;
    client.until("statefulset", "db", available(2)).await;
    assert_eq!(names(&client, "app=db").await, ["db-0", "db-1"]);
    let pod = client.doc("pod", "db-1").await.unwrap();
    assert_eq!(
        (&pod["spec"]["hostname"], &pod["spec"]["subdomain"]),
        (&json!("db-1"), &json!("db"))
    );
    let scale = skep_proto::PatchRequest {
        r#ref: object_ref("statefulset", "db"),
        patch: Some(convert::proto_from_value(json!({ "spec": { "replicas": 3 } }))),
        subresource: "scale".to_owned(),
        ..Default::default()
    };
    client.clone().patch(scale).await.unwrap();
    client.until("statefulset", "db", available(3)).await;
    assert_eq!(client.docs("controllerrevisions", "app=db").await.len(), 1);
}

#[tokio::test]
async fn a_daemon_set_reaches_every_node_through_the_scheduler() {
    let server = Server::start().await;
    let client = server.client();
    let _first = Agent::connect(&server.channel, "a").await;
    client
        .apply_doc(set("DaemonSet", "log", &json!({})))
        .await
        .unwrap();
    let available = |count: i64| move |log: &Value| log["status"]["numberAvailable"] == count;
    client.until("daemonset", "log", available(1)).await;
    let _second = Agent::connect(&server.channel, "b").await;
    client.until("daemonset", "log", available(2)).await;
    let pods = client.docs("pods", "app=log").await;
    let mut nodes: Vec<&str> = pods
        .iter()
        .filter_map(|pod| pod["spec"]["nodeName"].as_str())
        .collect();
    nodes.sort_unstable();
    assert_eq!(nodes, ["a", "b"]);
}
