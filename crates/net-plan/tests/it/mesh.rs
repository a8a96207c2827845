//! Mutual TLS: identities by address, the diversion of a node's own connections, and explanations.

use serde_json::json;
use skep_api::{Kind, Object, ObjectKey, mtls};
use skep_net_plan::{
    facts::reduced,
    mesh::Peer,
    reach::{Client, Destination, can_reach},
};
use skep_proto::FlowEnd;

use crate::{
    cluster::{NodeA, TCP, UDP, ip, object, pod, service, settings, slice},
    kernel::{Kernel, Outcome, Packet},
};

const WEB: &str = "web-5d4f-x7k2p";

fn namespace(mode: &str) -> Object {
    object(
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": {mtls::LABEL: mode}}}),
    )
}

fn shop() -> NodeA {
    let mut web = pod(WEB, "b", "10.64.2.2", json!({"pod-template-hash": "5d4f"})).to_value();
    web["spec"]["serviceAccountName"] = "frontend".into();
    web["metadata"]["annotations"] = json!({mtls::PERMISSIVE_PORTS: "9090, 9091"});
    let mut unmeshed = pod("outsider", "b", "10.64.2.3", json!({})).to_value();
    unmeshed["metadata"]["namespace"] = "default".into();
    NodeA::new(&[
        namespace("strict"),
        reduced(&object(web)).unwrap(),
        object(unmeshed),
        pod("client", "a", "10.64.1.2", json!({})),
        service(
            "web",
            json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}),
        ),
        slice("web", &["10.64.2.2@b"]),
    ])
}

fn is_diverted(node: &mut NodeA, to: &str, protocol: u8) -> bool {
    let [from, loopback] = ["10.64.1.0", "127.0.0.1"].map(ip);
    let packet = Packet {
        interface: String::new(),
        from,
        to: ip(to),
        protocol,
        port: 8080,
    };
    node.follow();
    matches!(
        node.kernel.send(packet, &[from, loopback]),
        Outcome::Reaches(_, 4000) | Outcome::ReachesMasqueraded(_, 4000)
    )
}

#[test]
fn an_address_has_the_identity_of_its_pod_or_node() {
    let node = shop();
    let at = |address| Peer::at(node.planner.facts(), &settings(), ip(address));
    assert_eq!(
        at("10.64.2.2").id().unwrap().to_string(),
        "spiffe://cluster.local/ns/shop/sa/frontend"
    );
    assert_eq!(FlowEnd::from(&at("10.64.2.2")).workload, "web");
    assert_eq!(FlowEnd::from(&at("10.96.0.20")).workload, "service/web");
    assert!(at("10.64.2.2").is_meshed() && !at("10.64.2.3").is_meshed());
    assert_eq!(
        ["10.64.2.0", "10.64.2.9", "192.168.0.9"].map(at),
        [Peer::Node("b".to_owned()), Peer::Unknown, Peer::External]
    );
}

#[test]
fn a_node_diverts_its_tcp_connections_to_meshed_pods_of_other_nodes() {
    let node = &mut shop();
    assert!(node.planner.lacks_mesh_proxy());
    node.planner.set_mesh_proxy(ip("10.64.1.0"), 4000);
    assert!(is_diverted(node, "10.64.2.2", TCP));
    for (to, protocol) in [("10.64.2.2", UDP), ("10.64.2.3", TCP), ("10.64.1.2", TCP)] {
        assert!(!is_diverted(node, to, protocol), "{to} {protocol}");
    }
    node.set(&namespace("disabled"));
    assert!(!is_diverted(node, "10.64.2.2", TCP));
    node.set(&namespace("permissive"));
    node.kernel = Kernel::of(&node.planner.whole().changes);
    assert!(is_diverted(node, "10.64.2.2", TCP));
    node.planner.remove(Kind::Pod, &ObjectKey::new("shop", WEB));
    assert!(!is_diverted(node, "10.64.2.2", TCP));
}

#[test]
fn can_reach_knows_which_connections_are_plaintext() {
    let node = shop();
    for (from, to, is_allowed) in [
        ("pod/client", "service/web", true),
        ("pod/client", "node/a:30080", false),
        ("pod/default/outsider", "service/web", false),
        ("pod/default/outsider", "10.64.2.2:8080", false),
        ("pod/default/outsider", "10.64.2.2:9091", true),
        ("pod/default/outsider", "10.64.2.2:8080/udp", true),
        ("node/a", "10.64.2.2:8080", true),
        ("node/a", "service/web", false),
        ("node/b", "service/web", true),
        ("192.168.0.9", "node/a:30080", false),
    ] {
        let client = Client::parse(from, "shop").unwrap();
        let server = Destination::parse(to, "shop").unwrap();
        let answer = can_reach(node.planner.facts(), &client, &server);
        assert_eq!(answer.allowed, is_allowed, "{from} to {to}: {answer}");
    }
}
