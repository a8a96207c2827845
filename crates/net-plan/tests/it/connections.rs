//! The planner's decisions about single connections.

use expect_test::expect;
use serde_json::json;

use crate::cluster::{NodeA, TCP, UDP, object, pod, service, slice};

fn shop() -> NodeA {
    NodeA::new(&[
        pod("web", "a", "10.64.1.2", json!({"app": "web"})),
        pod("other", "a", "10.64.1.9", json!({})),
        service("web", json!({"ports": [{"port": 80, "protocol": "UDP"}]})),
    ])
}

#[test]
fn connections_end_when_their_endpoint_does() {
    let mut node = shop();
    let mut web = slice("web", &["10.64.1.2@a", "10.64.2.2@b-", "10.64.2.3@b!"]);
    if let skep_api::Object::EndpointSlice(slice) = &mut web {
        slice.ports[0].protocol = Some(skep_api::Protocol::Udp);
    }
    node.set(&web);
    let serves = |front: &str, endpoint: &str| {
        node.planner
            .serves(front.parse().unwrap(), endpoint.parse().unwrap(), UDP)
    };
    assert!(serves("10.96.0.20:80", "10.64.1.2:8080") && serves("10.96.0.20:80", "10.64.2.2:8080"));
    assert!(!serves("10.96.0.20:80", "10.64.2.3:8080"), "not ready");
    assert!(!serves("10.96.0.20:80", "10.64.2.4:8080"), "gone");
    assert!(!serves("10.96.0.99:80", "10.64.1.2:8080"), "the service is gone");
    assert!(
        serves("192.168.0.1:53", "172.17.0.2:53"),
        "redirected by another program"
    );
}

#[test]
fn refused_connections_are_reported_with_the_policies() {
    let mut node = shop();
    let allows = |node: &NodeA, from: &str| {
        node.planner.allows(
            format!("{from}:4711").parse().unwrap(),
            "10.64.1.2:8080".parse().unwrap(),
            TCP,
        )
    };
    assert!(allows(&node, "10.64.1.9"));
    node.set(&object(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": "deny", "namespace": "shop"}, "spec": {"podSelector": {"matchLabels": {"app": "web"}}}})));
    assert!(!allows(&node, "10.64.1.9") && !allows(&node, "203.0.113.7"));
    assert!(
        allows(&node, "192.168.0.1") && allows(&node, "10.64.1.1"),
        "the node itself"
    );
    let prefix = format!("in {}", skep_net_plan::links::interface_of("web"));
    let from = "10.64.1.9:4711".parse().unwrap();
    let to = "10.64.1.2:8080".parse().unwrap();
    expect![
        "refused a connection from pod shop/other at port 8080/TCP: not allowed by NetworkPolicy shop/deny"
    ]
    .assert_eq(&node.planner.refused(&prefix, from, to, TCP).unwrap());
    assert_eq!(node.planner.refused("in sk000000000000", from, to, TCP), None);
}
