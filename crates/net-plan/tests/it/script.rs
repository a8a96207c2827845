//! Rules as `nft` reads them: one golden file for each kind of service and policy, which `nft` itself checks.

use std::{
    io::Write,
    process::{Command, Stdio},
};

use expect_test::{ExpectFile, expect_file};
use serde_json::{Value, json};
use skep_api::Object;
use skep_net_plan::rules::Script;

use crate::cluster::{NodeA, object, pod, service, slice};

/// Compares what an object adds to the rules of node `a`.
fn check(objects: &[Object], expected: &ExpectFile) {
    let mut node = NodeA::new(&[
        pod("web", "a", "10.64.1.2", json!({"app": "web"})),
        pod("db", "b", "10.64.2.2", json!({"app": "db"})),
        slice("web", &["10.64.1.2@a", "10.64.2.2@b"]),
    ]);
    objects.iter().for_each(|object| node.planner.set(object));
    let changes = node.planner.plan().changes;
    expected.assert_eq(
        &Script {
            table: "skep",
            changes: &changes,
        }
        .to_string(),
    );
    check_with_nft(
        &Script {
            table: "skep",
            changes: &node.planner.whole().changes,
        }
        .to_string(),
    );
}

/// Has `nft` check a script in a network namespace of its own.
pub(crate) fn check_with_nft(script: &str) {
    let mut nft = Command::new("unshare")
        .args(["--map-root-user", "--net", "nft", "--check", "--file", "-"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("unshare and nft run");
    nft.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = nft.wait_with_output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}\n{script}");
}

fn policy(kind: &str, version: &str, spec: Value) -> Object {
    object(
        json!({"apiVersion": version, "kind": kind, "metadata": {"name": "p", "namespace": "shop"}, "spec": spec}),
    )
}

#[test]
fn the_permanent_rules() {
    let mut node = NodeA::new(&[]);
    let script = Script {
        table: "skep",
        changes: &node.planner.whole().changes,
    }
    .to_string();
    expect_file!["../golden/base.nft"].assert_eq(&script);
    check_with_nft(&script);
}

#[test]
fn services() {
    check(
        &[service("web", json!({}))],
        &expect_file!["../golden/cluster-ip.nft"],
    );
    let node_port = json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]});
    check(
        &[service("web", node_port)],
        &expect_file!["../golden/node-port.nft"],
    );
    let local = json!({"type": "NodePort", "externalTrafficPolicy": "Local", "ports": [{"port": 80, "nodePort": 30080}]});
    check(
        &[service("web", local)],
        &expect_file!["../golden/node-port-local.nft"],
    );
    let sticky = json!({"sessionAffinity": "ClientIP"});
    check(
        &[service("web", sticky)],
        &expect_file!["../golden/session-affinity.nft"],
    );
    let balancer =
        json!({"type": "LoadBalancer", "loadBalancerSourceRanges": ["192.0.2.0/24", "198.51.100.0/24"]});
    let mut balancer = service("web", balancer);
    if let Object::Service(service) = &mut balancer {
        let status = json!({"loadBalancer": {"ingress": [{"ip": "192.168.0.200"}]}});
        service.status = serde_json::from_value(status).unwrap();
    }
    check(&[balancer], &expect_file!["../golden/load-balancer.nft"]);
    check(
        &[service("nobody", json!({}))],
        &expect_file!["../golden/no-endpoints.nft"],
    );
}

#[test]
fn policies() {
    let network = "networking.k8s.io/v1";
    let deny = json!({"podSelector": {}, "policyTypes": ["Ingress", "Egress"]});
    check(
        &[policy("NetworkPolicy", network, deny)],
        &expect_file!["../golden/deny-all.nft"],
    );
    let db = json!({"podSelector": {"matchLabels": {"app": "db"}}});
    let ingress = json!({"podSelector": {}, "ingress": [
        {"from": [db, {"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.1.0.0/16"]}}],
         "ports": [{"port": 80}, {"port": 90, "endPort": 99, "protocol": "UDP"}, {"port": "http"}]}]});
    check(
        &[policy("NetworkPolicy", network, ingress)],
        &expect_file!["../golden/ingress.nft"],
    );
    let egress = json!({"podSelector": {}, "policyTypes": ["Egress"], "egress": [{"to": [db], "ports": [{"port": "http"}]}, {"ports": [{"protocol": "UDP"}]}]});
    check(
        &[policy("NetworkPolicy", network, egress)],
        &expect_file!["../golden/egress.nft"],
    );
    let names =
        json!({"podSelector": {}, "egress": [{"names": ["*.example.com"], "ports": [{"port": 443}]}]});
    check(
        &[policy("EgressPolicy", "skep.io/v1", names)],
        &expect_file!["../golden/names.nft"],
    );
}
