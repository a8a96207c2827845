//! A pod in a node's second address block is like any other.

use std::net::SocketAddr;

use serde_json::json;
use skep_tests::{ControlPlane, Lan, assert_contains};

use crate::{
    ipv6::{SHORT, shell},
    site::{ECHO, OBJECTS, pod, ready, until},
};

const SECOND: &str = "10.64.255.0/24";

const ONLY_CLIENT: &str = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec: {podSelector: {matchLabels: {app: web}}, ingress: [{from: [{podSelector: {matchLabels: {app: client}}}]}]}
";

#[test]
fn a_pod_of_a_second_block_is_reached_through_its_service_and_policy() {
    let lan = Lan::new();
    let machines = [0, 1].map(|index| lan.machine(index));
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.set_pod_cidr("10.64.0.0/16");
    cluster.add_server(&machines[0], &[]);
    let [other, small] = [0, 1].map(|index| cluster.agent_name(index));
    // The first block has five addresses. A client's additional blocks are ignored.
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": { "name": small },
        "spec": { "podCIDR": "10.64.9.0/29", "additionalPodCIDRs": ["10.64.77.0/24"] },
    });
    cluster.apply(&node.to_string());
    for machine in &machines {
        cluster.add_agent(machine, &machine.engine.host(), &[]);
    }
    cluster.apply(OBJECTS);
    let start = |name: &str, node: &str, machine: usize| {
        cluster.apply(&pod("default", name, node, ""));
        ready(&cluster, &machines[machine], "default", name)
    };
    for number in 0..5 {
        start(&format!("filler{number}"), &small, 1);
    }
    let web = start("web", &small, 1);
    let client = start("client", &other, 0);
    let outsider = start("outsider", &other, 0);
    assert_eq!(web.address.to_string(), "10.64.255.2");
    cluster.apply(&node.to_string());
    assert_eq!(
        cluster.object(&format!("node/{small}"))["spec"]["additionalPodCIDRs"],
        json!([SECOND])
    );
    assert_contains(&shell(&machines[1], "ip route"), &format!("unreachable {SECOND}"));

    web.serve(ECHO);
    client.serve(ECHO);
    let cluster_ip = cluster.ok(&["get", "service/web", "-o", "jsonpath={.spec.clusterIP}"]);
    let service = SocketAddr::new(cluster_ip.trim().parse().unwrap(), 7);
    until("the Service is reached", || outsider.echo(service).is_ok());
    assert_eq!(web.echo(client.port(ECHO)).unwrap().seen_as, web.address);
    cluster.apply(ONLY_CLIENT);
    until("the policy holds", || {
        outsider.echo_within(service, SHORT).is_err()
    });
    let mut open = client.echo(service).unwrap();
    assert_eq!(open.seen_as, client.address);

    cluster.agents[1].stop();
    cluster.start_agent(1, &machines[1]);
    cluster.apply(&pod("default", "late", &small, ""));
    let late = ready(&cluster, &machines[1], "default", "late");
    assert_eq!(late.address.to_string(), "10.64.255.3");
    assert!(open.repeats("the restarted agent has adopted the pod"));
}
