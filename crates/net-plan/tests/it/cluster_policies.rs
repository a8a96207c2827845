//! ClusterNetworkPolicies: single scenarios, and the generator and reference model for `properties`.

use expect_test::expect;
use proptest::{collection::vec, prelude::*, sample::select};
use serde_json::{Value, json};
use skep_api::{Cidr, LabelSelector, Object, Pod, PolicyType, Protocol};
use skep_net_plan::policy::ClusterPolicy;

use crate::{
    cluster::{NodeA, TCP, pod},
    definition::{Connection, World},
    kernel::Outcome,
};

pub(crate) fn policy(name: &str, spec: &Value) -> Object {
    let document = json!({
        "apiVersion": "policy.networking.k8s.io/v1alpha2", "kind": "ClusterNetworkPolicy", "metadata": {"name": name}, "spec": spec});
    Object::from_json(document.to_string().as_bytes()).unwrap()
}

fn for_all_pods(direction: &str, rules: Value) -> Object {
    policy(
        "all",
        &json!({"tier": "Baseline", "priority": 0, "subject": {"namespaces": {}}, direction: rules}),
    )
}

#[test]
fn a_default_deny_holds_for_a_pod_that_the_node_does_not_know_yet_and_not_for_nodes() {
    let mut node = NodeA::new(&[
        pod("web", "a", "10.64.1.2", json!({})),
        pod("known", "b", "10.64.2.2", json!({})),
        for_all_pods(
            "ingress",
            json!([{"action": "Deny", "from": [{"namespaces": {}}]}]),
        ),
    ]);
    let clients = ["10.64.2.2", "10.64.2.77", "10.64.2.0", "203.0.113.7"];
    let dropped = clients.map(|from| node.send(from, "10.64.1.2", TCP, 80) == Outcome::Dropped);
    assert_eq!(dropped, [true, true, false, false]);
}

#[test]
fn a_rule_that_cannot_be_enforced_is_named_and_fails_closed() {
    let anywhere = json!([{"networks": ["0.0.0.0/0"]}]);
    let port = json!({"tcp": {"destinationPort": {"number": 80}}});
    let faulty = for_all_pods(
        "egress",
        json!([
            {"action": "Accept", "to": [{"networks": ["10.0.0.0/33"]}]},
            {"action": "Accept", "to": anywhere, "protocols": [{"destinationNamedPort": "http"}]},
            {"action": "Accept", "to": anywhere, "protocols": [{"tcp": {"destinationPort": {"range": {"start": 90, "end": 80}}}}]},
            {"action": "Accept", "to": vec![json!({"networks": vec!["0.0.0.0/0"; 25]}); 2], "protocols": vec![port; 25]},
            {"action": "Pass", "to": [{"nodes": {}}]},
        ]),
    );
    let faults: String = ClusterPolicy::faults(&faulty)
        .iter()
        .map(|fault| format!("{fault}\n"))
        .collect();
    expect![[r#"
        spec.egress[0].to[0].networks[0]: is no block of addresses such as 192.0.2.0/24
        spec.egress[1].to[0]: networks have no named ports: state the port's number
        spec.egress[2].protocols[0]: the range's start must be below its end
        spec.egress[3].to[1]: the rules have more than 1000 pairs of a peer and a port: use ranges, or wider selectors
        spec.egress[4].to[0]: skep has the peers namespaces, pods and networks: use an EgressPolicy for domain names
    "#]].assert_eq(&faults);
    let mut node = NodeA::new(&[pod("web", "a", "10.64.1.2", json!({})), faulty]);
    assert_eq!(node.send("10.64.1.2", "203.0.113.7", TCP, 80), Outcome::Dropped);
}

/// Any valid spec.
pub(crate) fn spec() -> impl Strategy<Value = Value> {
    let x = json!({"matchLabels": {"app": "x"}});
    let y = json!({"matchLabels": {"app": "y"}});
    let pods = vec![
        json!({"namespaces": {}}),
        json!({"namespaces": y}),
        json!({"pods": {"podSelector": x}}),
        json!({"pods": {"namespaceSelector": x, "podSelector": y}}),
    ];
    let mut servers = pods.clone();
    servers.push(json!({"networks": ["10.64.1.4/31", "10.64.2.2/32"]}));
    let tier = select(vec!["Admin", "Baseline"]);
    (tier, 0..3, select(pods.clone()), rules("from", pods), rules("to", servers)).prop_map(
        |(tier, priority, subject, ingress, egress)| {
            json!({"tier": tier, "priority": priority, "subject": subject, "ingress": ingress, "egress": egress})
        },
    )
}

fn rules(list: &'static str, peers: Vec<Value>) -> impl Strategy<Value = Vec<Value>> {
    let protocols = select(vec![
        json!({"tcp": {"destinationPort": {"number": 80}}}),
        json!({"udp": {"destinationPort": {"range": {"start": 80, "end": 8080}}}}),
        json!({"destinationNamedPort": "http"}),
    ]);
    let action = select(vec!["Accept", "Deny", "Pass"]);
    let rule = (action, vec(select(peers), 1..3), vec(protocols, 0..3)).prop_map(
        move |(action, peers, mut protocols)| {
            if peers.iter().any(|peer| peer["networks"].is_array()) {
                protocols.retain(|protocol| protocol["destinationNamedPort"].is_null());
            }
            json!({"action": action, list: peers, "protocols": protocols})
        },
    );
    vec(rule, 0..4)
}

/// The decision of all three tiers at one end. `specs` are in the order of their names.
pub(crate) fn allows(
    world: &World<'_>,
    specs: &[&Value],
    direction: PolicyType,
    connection: Connection<'_>,
) -> bool {
    let (own, other, rules, list, of_namespace) = match direction {
        PolicyType::Ingress => (
            connection.to,
            connection.from,
            "ingress",
            "from",
            world.may_arrive(connection),
        ),
        PolicyType::Egress => (
            connection.from,
            connection.to,
            "egress",
            "to",
            world.may_leave(connection),
        ),
    };
    let mut specs = specs.to_vec();
    specs.sort_by_key(|spec| spec["priority"].as_u64());
    let of_tier = |tier: &str| {
        specs
            .iter()
            .filter(|spec| spec["tier"] == tier && has_pod(world, &spec["subject"], own))
            .flat_map(|spec| spec[rules].as_array().unwrap())
            .filter(|rule| {
                rule[list]
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|peer| has_pod(world, peer, other))
            })
            .find(|rule| has_port(rule["protocols"].as_array().unwrap(), connection))
            .filter(|rule| rule["action"] != "Pass")
            .map(|rule| rule["action"] == "Accept")
    };
    let is_isolated = !world.isolating(own, direction).is_empty();
    of_tier("Admin")
        .or(is_isolated.then_some(of_namespace))
        .or(of_tier("Baseline"))
        .unwrap_or(true)
}

fn has_pod(world: &World<'_>, peer: &Value, pod: &Pod) -> bool {
    if let Some(networks) = peer["networks"].as_array() {
        let mut blocks = networks
            .iter()
            .map(|text| text.as_str().unwrap().parse::<Cidr>().unwrap());
        return blocks.any(|block| block.contains(pod.status.pod_ip.parse().unwrap()));
    }
    let selector = |value: &Value| serde_json::from_value::<LabelSelector>(value.clone()).unwrap_or_default();
    let namespace = world
        .namespaces
        .iter()
        .find(|one| one.metadata.name == pod.metadata.namespace)
        .unwrap();
    selector(&peer["namespaces"]).matches(&namespace.metadata.labels)
        && selector(&peer["pods"]["namespaceSelector"]).matches(&namespace.metadata.labels)
        && selector(&peer["pods"]["podSelector"]).matches(&pod.metadata.labels)
}

/// Knows only the ports of [`rules`].
fn has_port(protocols: &[Value], connection: Connection<'_>) -> bool {
    let field = match (connection.protocol, connection.port) {
        (Protocol::Tcp, 80) => "tcp",
        (Protocol::Tcp, 8080) => "destinationNamedPort",
        (Protocol::Udp, 80..=8080) => "udp",
        _ => "",
    };
    protocols.is_empty() || protocols.iter().any(|protocol| !protocol[field].is_null())
}
