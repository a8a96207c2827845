//! The identity of nodes, their deletion, and the permissions of agents.

use serde_json::{Value, json};
use skep_proto::{PodReports, agent_message::Message as Up};
use tonic::{Code, Status};

use crate::{
    agent::{Agent, Behaviour, node_document, pod_report, ready_status},
    harness::{ClientExt, Server, pod, refusal},
};

async fn connect(server: &Server, node: Value) -> Result<Agent, Status> {
    Agent::connect_as(&server.channel, node, Behaviour::Watches).await
}

fn pod_on(name: &str, node: &str) -> Value {
    let mut pod = pod(name, "1");
    pod["spec"]["nodeSelector"] = json!({ "kubernetes.io/hostname": node });
    pod
}

#[tokio::test]
async fn a_report_that_is_too_large_is_left_out_and_no_session_suffers() {
    let server = Server::start().await;
    let client = server.client();
    let mut a = connect(&server, node_document("a", "4")).await.unwrap();
    let mut b = connect(&server, node_document("b", "4")).await.unwrap();
    let mut pods = Vec::new();
    for (name, node) in [("large", "a"), ("small", "a"), ("other", "b")] {
        client.create_doc(pod_on(name, node)).await.unwrap();
        let bound = client
            .until("pod", name, |pod| pod["spec"]["nodeName"] == node)
            .await;
        pods.push(bound);
    }
    let mut huge = ready_status(&pods[0]);
    huge["message"] = json!("x".repeat(9 << 20));
    let reports = PodReports {
        pods: vec![
            pod_report(&pods[0], Some(huge)),
            pod_report(&pods[1], Some(ready_status(&pods[1]))),
        ],
    };
    tokio::join!(
        a.send(Up::Pods(reports)),
        b.report(&pods[2], ready_status(&pods[2]))
    );
    a.until(|seen| seen.acked == 1).await;
    b.until(|seen| seen.acked == 1).await;
    for (name, phase) in [("large", "Pending"), ("small", "Running"), ("other", "Running")] {
        assert_eq!(
            client.doc("pod", name).await.unwrap()["status"]["phase"],
            phase,
            "{name}"
        );
    }
}

#[tokio::test]
async fn an_agent_changes_neither_what_people_gave_its_node_nor_what_the_cluster_notes_there() {
    let server = Server::start().await;
    let client = server.client();
    let mut greedy = node_document("a", "4");
    greedy["metadata"]["annotations"] = json!({ "skep.io/pool-applied": "{}", "example.com/rack": "7" });
    greedy["metadata"]["labels"]["disk"] = json!("slow");
    drop(connect(&server, greedy.clone()).await.unwrap());
    let node = client.doc("node", "a").await.unwrap();
    let annotations = &node["metadata"]["annotations"];
    assert_eq!(annotations["example.com/rack"], "7");
    assert!(annotations["skep.io/pool-applied"].is_null(), "{annotations}");
    let trusted = json!({ "metadata": { "labels": { "disk": "trusted" } } });
    client.patch_doc("node", "a", trusted).await.unwrap();
    let _again = connect(&server, greedy).await.unwrap();
    let node = client.doc("node", "a").await.unwrap();
    assert_eq!(node["metadata"]["labels"]["disk"], "trusted");
}

#[tokio::test]
async fn a_node_that_is_deleted_registers_again_and_keeps_its_pods() {
    let server = Server::start().await;
    let client = server.client();
    let agent = Agent::connect(&server.channel, "a").await;
    client.create_doc(pod("loose", "1")).await.unwrap();
    let is_running = |pod: &Value| pod["status"]["phase"] == "Running";
    let before = client.until("pod", "loose", is_running).await;
    client.delete_named("node", "a").await.unwrap();
    agent.heartbeat().await;
    assert_eq!(agent.ended().await.unwrap_err().code(), Code::Unavailable);
    let _again = Agent::connect(&server.channel, "a").await;
    client
        .until("node", "a", |node| node["spec"]["podCIDR"].is_string())
        .await;
    let after = client.doc("pod", "loose").await.unwrap();
    assert_eq!(after["metadata"]["uid"], before["metadata"]["uid"]);
    assert!(after["metadata"]["deletionTimestamp"].is_null());
}

#[tokio::test]
async fn of_a_machine_and_its_copy_the_one_that_lives_stays_the_node() {
    let server = Server::start().await;
    let booted = |boot: &str| {
        let mut node = node_document("a", "4");
        node["status"]["nodeInfo"] = json!({ "bootID": boot });
        node
    };
    let mut original = connect(&server, booted("1")).await.unwrap();
    let status = connect(&server, booted("2")).await.map(drop).unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status:?}");
    original.heartbeat().await;
    original.until(|seen| seen.acked == 1).await;
    let status = connect(&server, booted("2")).await.map(drop).unwrap_err();
    assert!(
        refusal(&status).contains("node a: it is connected from another machine"),
        "{status:?}"
    );
    let _after_a_restart_of_the_agent = connect(&server, booted("1")).await.unwrap();
}

#[tokio::test]
async fn two_machines_with_one_address_both_get_an_event() {
    let server = Server::start().await;
    let at = |name: &str, address: &str| {
        let mut node = node_document(name, "4");
        node["status"]["addresses"] =
            json!([{ "type": "InternalIP", "address": address }, { "type": "Hostname", "address": name }]);
        node
    };
    let mut agents = Vec::new();
    for node in [at("a", "10.0.2.15"), at("b", "10.0.2.16"), at("c", "10.0.2.15")] {
        let mut agent = connect(&server, node).await.unwrap();
        agent.heartbeat().await;
        agent.until(|seen| seen.acked == 1).await;
        agents.push(agent);
    }
    let mut events = server.client().docs("event", "").await;
    events.retain(|event| event["reason"] == "DuplicateNodeAddress" && event["type"] == "Warning");
    let mut nodes = Vec::from_iter(
        events
            .iter()
            .map(|event| event["involvedObject"]["name"].as_str().unwrap()),
    );
    nodes.sort_unstable();
    assert_eq!(nodes, ["a", "c"]);
}
