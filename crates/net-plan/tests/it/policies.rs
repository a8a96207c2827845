//! Single scenarios of network policies; `properties` compares all combinations with the definition.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use skep_api::Object;

use crate::cluster::{NodeA, TCP, UDP, ip, object, pod, service, slice};

const WEB: &str = "10.64.1.2";
const OTHER: &str = "10.64.1.9";
const NODE: &str = "192.168.0.1";
const OUTSIDE: &str = "203.0.113.7";

fn policy(name: &str, spec: Value) -> Object {
    object(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": name, "namespace": "shop"}, "spec": spec}))
}

fn names_policy(names: &[&str]) -> Object {
    object(json!({
        "apiVersion": "skep.io/v1", "kind": "EgressPolicy", "metadata": {"name": "names", "namespace": "shop"},
        "spec": {"podSelector": {}, "egress": [{"names": names, "ports": [{"port": 443}]}]}}))
}

fn shop(policies: &[Object]) -> NodeA {
    let mut node = NodeA::new(&[
        pod("web", "a", WEB, json!({"app": "web"})),
        pod("other", "a", OTHER, json!({})),
        service("web", json!({})),
        slice("web", &["10.64.1.2@a"]),
    ]);
    policies.iter().for_each(|policy| node.set(policy));
    node
}

#[test]
fn nothing_reaches_a_pod_that_denies_all_but_its_own_node() {
    let mut node = shop(&[policy("deny", json!({"podSelector": {}}))]);
    assert_eq!(node.outcomes(OTHER, WEB, TCP, 8080), "dropped");
    assert_eq!(node.outcomes(OUTSIDE, WEB, TCP, 8080), "dropped");
    assert_eq!(
        node.outcomes(OTHER, "10.96.0.20", TCP, 80),
        "dropped",
        "nor through its service"
    );
    assert_eq!(
        node.outcomes(NODE, WEB, TCP, 8080),
        "10.64.1.2:8080",
        "probes pass"
    );
    assert_eq!(
        node.outcomes(WEB, OUTSIDE, TCP, 443),
        "203.0.113.7:443 masqueraded"
    );
}

#[test]
fn a_pod_that_may_connect_to_nobody_reaches_itself_only() {
    let mut node = shop(&[policy(
        "deny",
        json!({"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}),
    )]);
    assert_eq!(
        node.outcomes(WEB, "10.96.0.20", TCP, 80),
        "10.64.1.2:8080 masqueraded"
    );
    assert_eq!(node.outcomes(WEB, OUTSIDE, TCP, 443), "dropped");
    assert_eq!(
        node.outcomes(WEB, NODE, TCP, 22),
        "dropped",
        "the node is an address like any other"
    );
}

#[test]
fn a_block_with_the_address_of_a_node_matches_its_processes() {
    let nodes = json!({"podSelector": {}, "ingress": [{"from": [{"ipBlock": {"cidr": "192.168.0.0/24"}}]}]});
    let mut node = shop(&[policy("nodes", nodes)]);
    let gateway = "10.64.2.0";
    assert_eq!(
        node.outcomes(gateway, WEB, TCP, 8080),
        "10.64.1.2:8080",
        "processes of node b connect with this address"
    );
    let connection = |from: &str| {
        (
            format!("{from}:1000").parse().unwrap(),
            format!("{WEB}:8080").parse().unwrap(),
        )
    };
    let (client, server) = connection(gateway);
    assert!(node.planner.allows(client, server, TCP));
    let (client, server) = connection("10.64.2.5");
    assert!(!node.planner.allows(client, server, TCP), "another pod");
    node.set(&crate::cluster::node("b", "172.30.0.2", "10.64.2.0/24"));
    assert_eq!(node.outcomes(gateway, WEB, TCP, 8080), "dropped", "it has moved");
}

#[test]
fn a_rule_for_another_protocol_isolates_and_opens_nothing_else() {
    let sctp = json!({"podSelector": {}, "ingress": [{"ports": [{"protocol": "SCTP", "port": 8080}]}]});
    let mut node = shop(&[policy("sctp", sctp)]);
    assert_eq!(node.outcomes(OTHER, WEB, TCP, 8080), "dropped");
    assert_eq!(node.outcomes(OTHER, WEB, 132, 8080), "10.64.1.2:8080");
}

#[test]
fn a_forged_address_gets_nowhere() {
    let mut node = shop(&[]);
    let mut packet = crate::kernel::Packet {
        interface: skep_net_plan::links::interface_of("other").to_string(),
        from: ip(OTHER),
        to: ip(WEB),
        protocol: UDP,
        port: 1,
    };
    assert_eq!(
        node.kernel.send(packet.clone(), &[]),
        crate::kernel::Outcome::Reaches(ip(WEB), 1)
    );
    packet.from = ip("10.64.1.8");
    assert_eq!(node.kernel.send(packet, &[]), crate::kernel::Outcome::Dropped);
}

#[test]
fn pods_connect_to_the_names_that_a_policy_lists_once_they_have_resolved_them() {
    let mut node = shop(&[names_policy(&["api.example.com", "*.example.org"])]);
    let now = Instant::now();
    let minute = Duration::from_secs(60);
    assert_eq!(node.outcomes(WEB, OUTSIDE, TCP, 443), "dropped");
    node.planner
        .learned("web", "api.example.net.", &[ip(OUTSIDE)], minute, now);
    node.follow();
    assert_eq!(node.outcomes(WEB, OUTSIDE, TCP, 443), "dropped", "another name");
    node.planner
        .learned("web", "API.example.com.", &[ip(OUTSIDE)], minute, now);
    node.planner
        .learned("web", "a.b.example.org", &[ip("203.0.113.8")], minute, now);
    node.follow();
    assert_eq!(
        node.outcomes(WEB, OUTSIDE, TCP, 443),
        "203.0.113.7:443 masqueraded"
    );
    assert_eq!(
        node.outcomes(WEB, "203.0.113.8", TCP, 443),
        "203.0.113.8:443 masqueraded"
    );
    assert_eq!(node.outcomes(WEB, OUTSIDE, TCP, 80), "dropped", "another port");
    node.set(&names_policy(&["*.example.org"]));
    assert_eq!(
        node.outcomes(WEB, OUTSIDE, TCP, 443),
        "dropped",
        "the name is not listed any more"
    );
    node.planner
        .learned("web", "x.test", &[], minute, now + 120 * minute);
    node.follow();
    assert_eq!(
        node.outcomes(WEB, "203.0.113.8", TCP, 443),
        "dropped",
        "after its time"
    );
}

#[test]
fn the_address_of_a_pod_that_has_ended_is_allowed_no_more() {
    let from_web = json!({"podSelector": {"matchLabels": {"app": "web"}},
        "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": "client"}}}]}]});
    let mut node = shop(&[policy("clients", from_web)]);
    let mut client = pod("client", "b", "10.64.2.5", json!({"app": "client"}));
    node.set(&client);
    assert_eq!(node.outcomes("10.64.2.5", WEB, TCP, 8080), "10.64.1.2:8080");
    if let Object::Pod(pod) = &mut client {
        pod.status.phase = skep_api::PodPhase::Succeeded;
    }
    node.set(&client);
    assert_eq!(node.outcomes("10.64.2.5", WEB, TCP, 8080), "dropped");
}

#[test]
fn a_rule_for_the_endpoints_of_the_api_lets_a_pod_reach_its_agent() {
    let port = skep_api::Service::API_TARGET_PORT;
    for (block, stated, reaches) in [
        ("10.96.0.1/32", 443, true),
        ("192.168.0.0/24", 6443, true),
        ("10.0.0.0/12", 443, false),
        ("10.96.0.0/12", 443, false),
        ("192.168.0.0/24", 22, false),
    ] {
        let rule = json!({"to": [{"ipBlock": {"cidr": block}}], "ports": [{"port": stated}]});
        let mut node = shop(&[policy("api", json!({"podSelector": {}, "egress": [rule]}))]);
        assert_eq!(
            node.outcomes(WEB, "10.64.1.0", TCP, port) != "dropped",
            reaches,
            "{block}"
        );
        assert_eq!(node.outcomes(WEB, "10.64.1.0", TCP, 22), "dropped");
    }
}
