//! Where connections to services end up.

use serde_json::json;

use crate::cluster::{NodeA, TCP, UDP, object, pod, service, slice};

const CLIENT: &str = "10.64.1.9";
const OUTSIDE: &str = "203.0.113.7";
const NODE: &str = "192.168.0.1";

/// A pod on each node behind the service `web`, and a client on this one.
fn shop(spec: serde_json::Value) -> NodeA {
    NodeA::new(&[
        pod("client", "a", CLIENT, json!({})),
        pod("web-a", "a", "10.64.1.2", json!({"app": "web"})),
        pod("web-b", "b", "10.64.2.2", json!({"app": "web"})),
        service("web", spec),
        slice("web", &["10.64.1.2@a", "10.64.2.2@b"]),
    ])
}

#[test]
fn a_cluster_ip_leads_to_all_endpoints() {
    let mut node = shop(json!({}));
    assert_eq!(
        node.outcomes(CLIENT, "10.96.0.20", TCP, 80),
        "10.64.1.2:8080, 10.64.2.2:8080"
    );
    let from_node = "10.64.1.2:8080, 10.64.2.2:8080 masqueraded";
    assert_eq!(
        node.outcomes(NODE, "10.96.0.20", TCP, 80),
        from_node,
        "another node answers the tunnel's address"
    );
}

#[test]
fn a_pod_that_reaches_itself_through_a_service_is_masqueraded() {
    let mut node = shop(json!({}));
    let outcomes = node.outcomes("10.64.1.2", "10.96.0.20", TCP, 80);
    assert_eq!(outcomes, "10.64.2.2:8080, 10.64.1.2:8080 masqueraded");
}

#[test]
fn unserved_ports_are_refused_and_unknown_addresses_are_silent() {
    let mut node = shop(json!({}));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 81), "refused");
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", UDP, 80), "refused");
    assert_eq!(node.outcomes(CLIENT, "10.96.0.99", TCP, 80), "dropped");
    node.set(&slice("web", &[]));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "refused");
}

#[test]
fn one_port_number_serves_tcp_and_udp_apart() {
    let tcp = json!({"name": "tcp", "port": 80});
    let udp = json!({"name": "udp", "port": 80, "protocol": "UDP"});
    let mut node = shop(json!({"ports": [tcp, udp]}));
    node.set(&object(json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": "web-x", "namespace": "shop", "labels": {"kubernetes.io/service-name": "web"}},
        "endpoints": [{"addresses": ["10.64.1.2"], "nodeName": "a", "conditions": {"ready": true, "serving": true}}],
        "ports": [tcp, udp],
    })));
    for (ports, expected) in [
        (json!([tcp, udp]), ["10.64.1.2:80", "10.64.1.2:80"]),
        (json!([tcp]), ["10.64.1.2:80", "refused"]),
        (json!([udp]), ["refused", "10.64.1.2:80"]),
    ] {
        node.set(&service("web", json!({"ports": ports})));
        let outcomes = [TCP, UDP].map(|protocol| node.outcomes(CLIENT, "10.96.0.20", protocol, 80));
        assert_eq!(outcomes, expected);
    }
}

#[test]
fn endpoints_that_end_serve_only_where_no_other_is_ready() {
    let mut node = shop(json!({}));
    node.set(&slice("web", &["10.64.1.2@a-", "10.64.2.2@b", "10.64.2.3@b!"]));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "10.64.2.2:8080");
    node.set(&slice("web", &["10.64.1.2@a-", "10.64.2.3@b!"]));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "10.64.1.2:8080");
}

#[test]
fn a_node_port_is_open_to_all_and_keeps_local_clients_addresses() {
    let mut node = shop(json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}));
    let all = "10.64.1.2:8080, 10.64.2.2:8080 masqueraded";
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 30080), all);
    assert_eq!(
        node.outcomes(OUTSIDE, NODE, TCP, 30081),
        "192.168.0.1:30081",
        "for a process of the node"
    );
    assert_eq!(
        node.outcomes(CLIENT, NODE, TCP, 30080),
        "10.64.1.2:8080, 10.64.2.2:8080"
    );
    assert_eq!(node.outcomes(NODE, "127.0.0.1", TCP, 30080), "127.0.0.1:30080");
}

#[test]
fn the_external_policy_local_binds_clients_from_outside() {
    let mut node = shop(json!({
        "type": "NodePort", "externalTrafficPolicy": "Local", "ports": [{"port": 80, "nodePort": 30080}]}));
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 30080), "10.64.1.2:8080");
    assert_eq!(
        node.outcomes(CLIENT, NODE, TCP, 30080),
        "10.64.1.2:8080, 10.64.2.2:8080"
    );
    assert_eq!(
        node.outcomes(NODE, NODE, TCP, 30080),
        "10.64.1.2:8080, 10.64.2.2:8080 masqueraded"
    );
    node.set(&slice("web", &["10.64.2.2@b"]));
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 30080), "dropped");
}

#[test]
fn the_internal_policy_local_keeps_traffic_on_the_node() {
    let mut node = shop(json!({"internalTrafficPolicy": "Local"}));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "10.64.1.2:8080");
    node.set(&slice("web", &["10.64.2.2@b"]));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "dropped");
    node.set(&slice("web", &[]));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "refused");
}

#[test]
fn source_ranges_bind_the_load_balancer_and_not_the_node_port() {
    let mut node = shop(json!({}));
    node.set(&object(json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"type": "LoadBalancer", "clusterIP": "10.96.0.20", "ports": [{"port": 80, "nodePort": 30080}],
                 "loadBalancerSourceRanges": ["203.0.113.0/24"]},
        "status": {"loadBalancer": {"ingress": [{"ip": "192.168.0.200"}]}},
    })));
    let all = "10.64.1.2:8080, 10.64.2.2:8080 masqueraded";
    assert_eq!(node.outcomes(OUTSIDE, "192.168.0.200", TCP, 80), all);
    assert_eq!(node.outcomes("198.51.100.1", "192.168.0.200", TCP, 80), "dropped");
    assert_eq!(node.outcomes("198.51.100.1", NODE, TCP, 30080), all);
}

/// A load balancer in the mode that its condition names, at 192.168.0.200.
fn balancer(mode: &str) -> skep_api::Object {
    object(json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"type": "LoadBalancer", "clusterIP": "10.96.0.20", "ports": [{"port": 80}]},
        "status": {"loadBalancer": {"ingress": [{"ip": "192.168.0.200"}]},
                   "conditions": [{"type": "AddressAssigned", "status": "True", "reason": mode}]},
    }))
}

#[test]
fn a_load_balancer_has_an_address_of_its_own_or_those_of_all_nodes() {
    let all = "10.64.1.2:8080, 10.64.2.2:8080 masqueraded";
    let mut node = shop(json!({}));
    node.set(&balancer("FromPool"));
    assert_eq!(node.outcomes(OUTSIDE, "192.168.0.200", TCP, 80), all);
    assert_eq!(
        node.outcomes(OUTSIDE, "192.168.0.200", TCP, 22),
        "refused",
        "nobody else has the address"
    );
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 80), "192.168.0.1:80");
    node.set(&balancer("NodeAddresses"));
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 80), all);
    assert_eq!(
        node.outcomes(CLIENT, "192.168.0.200", TCP, 22),
        "192.168.0.200:22 masqueraded",
        "another node"
    );
}

#[test]
fn endpoints_on_other_nodes_own_addresses_answer_through_this_one() {
    let mut node = shop(json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}));
    node.set(&slice("web", &["192.168.0.2@b"]));
    assert_eq!(
        node.outcomes(OUTSIDE, NODE, TCP, 30080),
        "192.168.0.2:8080 masqueraded"
    );
}

#[test]
fn traffic_stays_near_where_that_is_preferred_and_possible() {
    let mut node = shop(json!({"trafficDistribution": "PreferClose"}));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "10.64.1.2:8080");
    node.set(&slice("web", &["10.64.1.2@a!", "10.64.2.2@b"]));
    assert_eq!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), "10.64.2.2:8080");
    node.set(&slice("web", &["10.64.1.2@a", "10.64.2.2@b"]));
    let mut moved = crate::cluster::node("a", NODE, "10.64.1.0/24");
    let labels = &mut moved.meta_mut().labels;
    labels.insert("topology.kubernetes.io/zone".to_owned(), "b".to_owned());
    node.set(&moved);
    assert_eq!(
        node.outcomes(CLIENT, "10.96.0.20", TCP, 80),
        "10.64.2.2:8080",
        "in another zone"
    );
}

#[test]
fn endpoints_on_unreachable_nodes_are_avoided_unless_they_are_the_last() {
    let mut node = shop(json!({}));
    node.set(&slice("web", &["10.64.2.2@b", "10.64.3.2@c"]));
    let all = node.outcomes(CLIENT, "10.96.0.20", TCP, 80);
    for (avoided, expected) in [
        (&["b"][..], "10.64.3.2:8080"),
        (&["b", "c"], &all),
        (&["c"], "10.64.2.2:8080"),
        (&[], &all),
    ] {
        node.planner
            .avoid(avoided.iter().map(|name| (*name).to_owned()).collect());
        node.follow();
        assert_eq!(
            node.outcomes(CLIENT, "10.96.0.20", TCP, 80),
            expected,
            "{avoided:?}"
        );
    }
}

#[test]
fn a_client_keeps_its_endpoint_until_that_goes() {
    let mut node = shop(json!({"sessionAffinity": "ClientIP"}));
    let first = node.outcomes(CLIENT, "10.96.0.20", TCP, 80);
    assert!(
        ["10.64.1.2:8080", "10.64.2.2:8080"].contains(&first.as_str()),
        "{first}"
    );
    let (gone, left) = if first == "10.64.1.2:8080" {
        ("a!", "b")
    } else {
        ("a", "b!")
    };
    node.set(&slice(
        "web",
        &[&format!("10.64.1.2@{gone}"), &format!("10.64.2.2@{left}")],
    ));
    assert_ne!(node.outcomes(CLIENT, "10.96.0.20", TCP, 80), first);
}

#[test]
fn of_two_services_with_one_external_ip_the_first_has_it() {
    let mut node = shop(json!({"externalIPs": ["192.0.2.1"]}));
    node.set(&slice("admin", &["10.64.2.9@b"]));
    node.set(&service(
        "admin",
        json!({"clusterIP": "10.96.0.21", "externalIPs": ["192.0.2.1", "10.96.0.20"]}),
    ));
    assert_eq!(node.outcomes(CLIENT, "192.0.2.1", TCP, 80), "10.64.2.9:8080");
    let web = "10.64.1.2:8080, 10.64.2.2:8080";
    assert_eq!(
        node.outcomes(CLIENT, "10.96.0.20", TCP, 80),
        web,
        "nobody takes a cluster IP away"
    );
    node.planner.remove(
        skep_api::Kind::Service,
        &skep_api::ObjectKey::new("shop", "admin"),
    );
    node.follow();
    assert_eq!(node.outcomes(CLIENT, "192.0.2.1", TCP, 80), web);
}

#[test]
fn a_host_port_leads_to_its_pod() {
    let mut node = shop(json!({}));
    let mut proxy = pod("proxy", "a", "10.64.1.7", json!({}));
    if let skep_api::Object::Pod(pod) = &mut proxy {
        let ports = json!([{"containerPort": 8443, "hostPort": 443}, {"containerPort": 53, "hostPort": 53, "protocol": "UDP"},
                           {"containerPort": 1, "hostPort": 9, "hostIP": "192.168.0.1"}]);
        pod.spec.containers[0].ports = serde_json::from_value(ports).unwrap();
    }
    node.set(&proxy);
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 443), "10.64.1.7:8443");
    assert_eq!(node.outcomes(OUTSIDE, NODE, UDP, 53), "10.64.1.7:53");
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 9), "10.64.1.7:1");
    node.planner.remove_pod("proxy");
    node.follow();
    assert_eq!(node.outcomes(OUTSIDE, NODE, TCP, 443), "192.168.0.1:443");
}

#[test]
fn pods_leave_the_cluster_with_the_nodes_address() {
    let mut node = shop(json!({}));
    assert_eq!(
        node.outcomes(CLIENT, OUTSIDE, TCP, 443),
        "203.0.113.7:443 masqueraded"
    );
    assert_eq!(node.outcomes(CLIENT, "10.64.2.2", TCP, 8080), "10.64.2.2:8080");
}

/// The service `web` at these ports of all nodes; `overrides` is the message of its condition for the machine's ports.
fn at_nodes(ports: &[u16], overrides: Option<&str>) -> skep_api::Object {
    let ports: Vec<_> = ports.iter().map(|port| json!({"port": port})).collect();
    let mut conditions =
        vec![json!({"type": "AddressAssigned", "status": "True", "reason": "NodeAddresses"})];
    conditions.extend(
        overrides.map(|ports| json!({"type": "OverridesMachinePorts", "status": "True", "message": ports})),
    );
    object(json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"type": "LoadBalancer", "clusterIP": "10.96.0.20", "externalIPs": ["192.0.2.1"], "ports": ports},
        "status": {"conditions": conditions},
    }))
}

#[test]
fn a_program_of_the_machine_keeps_its_port_unless_the_service_overrides_it() {
    let mut node = shop(json!({}));
    node.set(&at_nodes(&[2222], Some("")));
    let observe = |node: &mut NodeA| {
        node.follow();
        let conflicts = node
            .planner
            .port_conflicts()
            .into_iter()
            .map(|conflict| conflict.is_taken);
        (
            node.outcomes(OUTSIDE, NODE, TCP, 2222).contains(":8080"),
            Vec::from_iter(conflicts),
        )
    };
    assert_eq!(node.planner.wanted_ports(), [(TCP, 2222)].into());
    assert_eq!(observe(&mut node), (true, vec![]));
    node.planner.set_listeners([(TCP, 2222)].into());
    assert_eq!(observe(&mut node), (false, vec![false]));
    for overrides in [Some("2222/TCP"), None] {
        node.set(&at_nodes(&[2222], overrides));
        assert_eq!(observe(&mut node), (true, vec![true]));
    }
    node.set(&at_nodes(&[2222], Some("")));
    node.planner.set_listeners([(UDP, 2222)].into());
    assert_eq!(observe(&mut node), (true, vec![]));
}

#[test]
fn only_a_service_that_opts_in_is_at_localhost() {
    let mut node = shop(json!({}));
    let mut service = at_nodes(&[2222, 7443], Some(""));
    node.set(&service);
    assert_eq!(node.planner.at_localhost(), [].into());
    service.meta_mut().annotations = [(skep_api::stack::LOCALHOST.to_owned(), "true".to_owned())].into();
    node.set(&service);
    assert_eq!(
        node.planner.at_localhost(),
        [(TCP, "10.96.0.20:2222".parse().unwrap())].into()
    );
}

#[test]
fn a_port_of_skep_is_served_at_the_cluster_ip_alone() {
    let mut node = shop(json!({}));
    node.set(&at_nodes(&[7443, 8080], None));
    let mut is_served = |address, port| {
        node.outcomes(CLIENT, address, TCP, port)
            .contains("10.64.1.2:8080")
    };
    assert!(is_served("10.96.0.20", 7443) && is_served(NODE, 8080));
    assert!(!is_served(NODE, 7443) && !is_served("192.0.2.1", 7443));
}

#[test]
fn a_stable_address_leads_to_all_ports_of_the_current_pod() {
    let mut node = shop(json!({}));
    let mut stable = service("web", json!({}));
    stable.meta_mut().annotations = [(skep_api::stack::ALL_PORTS.to_owned(), "true".to_owned())].into();
    node.set(&stable);
    for (endpoints, expected) in [
        (&["10.64.1.2@a"][..], "10.64.1.2:53"),
        (&[], "refused"),
        (&["10.64.2.2@b"], "10.64.2.2:53"),
    ] {
        node.set(&slice("web", endpoints));
        for protocol in [TCP, UDP] {
            assert_eq!(node.outcomes(CLIENT, "10.96.0.20", protocol, 53), expected);
        }
    }
    let serves = |endpoint: &str| {
        node.planner
            .serves("10.96.0.20:53".parse().unwrap(), endpoint.parse().unwrap(), UDP)
    };
    assert!(serves("10.64.2.2:53") && !serves("10.64.1.2:53"));
}
