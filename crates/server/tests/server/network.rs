//! The servers' side of the network: addresses for Services, and the feed for agents.

use std::collections::BTreeSet;

use futures::future::join_all;
use serde_json::{Value, json};
use skep_proto::{NetworkApplied, agent_message::Message as Up};

use crate::{
    agent::{Agent, Behaviour, Received, node_document, ready_status},
    harness::{ClientExt, Server, pod, refusal},
};

fn service(name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": name }, "spec": spec })
}

fn web(r#type: &str) -> Value {
    let spec = json!({ "type": r#type, "selector": { "app": "web" }, "ports": [{ "port": 80 }] });
    service("web", &spec)
}

async fn networked(server: &Server, node: &str) -> Agent {
    Agent::connect_as(&server.channel, node_document(node, "4"), Behaviour::Networks)
        .await
        .unwrap()
}

async fn applied(agent: &Agent, revision: u64) {
    agent.send(Up::NetworkApplied(NetworkApplied { revision })).await;
}

/// The endpoint that agents know, as long as there is one.
fn endpoint(seen: &Received) -> Option<&Value> {
    let mut slices = seen
        .network
        .iter()
        .filter(|(name, _)| name.starts_with("EndpointSlice/"));
    slices.next().map(|(_, slice)| &slice["endpoints"][0])
}

#[tokio::test]
async fn services_that_are_made_at_the_same_moment_get_addresses_of_their_own() {
    let server = Server::start().await;
    let client = server.client();
    let spec = json!({ "type": "NodePort", "ports": [{ "port": 80 }] });
    let made = (0..30).map(|number| client.create_doc(service(&format!("s{number}"), &spec)));
    let mut given = BTreeSet::new();
    for response in join_all(made).await {
        let made = skep_api::convert::value_from_struct(response.unwrap().object.unwrap());
        assert!(given.insert(made["spec"]["clusterIP"].to_string()), "{made}");
        assert!(
            given.insert(made["spec"]["ports"][0]["nodePort"].to_string()),
            "{made}"
        );
    }
    let taken = client.doc("service", "s7").await.unwrap()["spec"]["clusterIP"].clone();
    let requesting = service("more", &json!({ "clusterIP": taken, "ports": [{ "port": 80 }] }));
    let reported = refusal(&client.create_doc(requesting).await.unwrap_err());
    let expected = "belongs to Service default/s7; 10.96.0.2 is free";
    assert!(
        reported.starts_with("Invalid") && reported.contains(expected),
        "{reported}"
    );
}

#[tokio::test]
async fn a_service_keeps_its_address_and_has_node_ports_while_its_type_needs_them() {
    let server = Server::start().await;
    let client = server.client();
    client.apply_doc(web("ClusterIP")).await.unwrap();
    let before = client.doc("service", "web").await.unwrap();
    let again = client.apply_doc(web("ClusterIP")).await.unwrap();
    assert_eq!(again.result(), skep_proto::WriteResult::Unchanged);
    for (r#type, has_node_port) in [("NodePort", true), ("LoadBalancer", true), ("ClusterIP", false)] {
        client.apply_doc(web(r#type)).await.unwrap();
        let now = client.doc("service", "web").await.unwrap();
        assert_eq!(now["spec"]["clusterIP"], before["spec"]["clusterIP"]);
        assert_eq!(
            now["spec"]["ports"][0]["nodePort"].is_number(),
            has_node_port,
            "{now:#}"
        );
    }
}

#[tokio::test]
async fn agents_learn_where_traffic_goes_and_when_all_of_them_know() {
    let server = Server::start().await;
    let client = server.client();
    let mut a = networked(&server, "a").await;
    let mut b = networked(&server, "b").await;
    let seen = a.until(|seen| !seen.assigned.is_empty()).await;
    assert!(
        seen.network.contains_key("Namespace//default"),
        "before anything is to run"
    );
    assert_eq!(seen.settings["serviceCidr"], "10.96.0.0/12");

    client.create_doc(web("ClusterIP")).await.unwrap();
    client.create_doc(pod("web", "1")).await.unwrap();
    let bound = client
        .until("pod", "web", |pod| pod["spec"]["nodeName"].is_string())
        .await;
    let own = if bound["spec"]["nodeName"] == "a" { &a } else { &b };
    own.report(&bound, ready_status(&bound)).await;
    let is_ready = |seen: &Received| endpoint(seen).is_some_and(|one| one["conditions"]["ready"] == true);
    let at_a = a.until(is_ready).await;
    let at_b = b.until(is_ready).await;
    assert_eq!(endpoint(&at_a).unwrap()["addresses"], json!(["10.244.0.9"]));
    assert!(at_a.settled < at_a.revision);
    applied(&a, at_a.revision).await;
    applied(&b, at_b.revision).await;
    a.until(|seen| seen.settled >= at_a.revision).await;
    b.until(|seen| seen.settled >= at_b.revision).await;

    // The pod is to end: node b has nothing to say to that, and is not waited for for ever.
    client.delete_named("pod", "web").await.unwrap();
    let is_ending = |seen: &Received| endpoint(seen).is_none_or(|one| one["conditions"]["ready"] != true);
    let ending = a.until(is_ending).await;
    applied(&a, ending.revision).await;
    a.until(|seen| seen.settled >= ending.revision).await;
}

#[tokio::test]
async fn agents_that_do_not_subscribe_receive_nothing_of_the_network() {
    let server = Server::start().await;
    let client = server.client();
    let mut plain = Agent::connect(&server.channel, "plain").await;
    client.create_doc(web("ClusterIP")).await.unwrap();
    client.create_doc(pod("web", "1")).await.unwrap();
    let seen = plain
        .until(|seen| seen.assigned.contains_key("Pod/default/web"))
        .await;
    assert!(seen.network.is_empty());
}
