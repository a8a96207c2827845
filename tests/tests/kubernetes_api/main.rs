//! The Kubernetes API of the real binary: kubectl, Helm, client libraries, plain HTTP, custom resources and the write path.

mod apiserver;
mod clients;
mod custom;
mod grpc;
mod judge;
mod transcript;
mod watchers;
mod writes;

use skep_tests::{
    Cluster, ControlPlane, Loopback,
    kubernetes::{KUBECTLS, Tool, in_repository},
};

use crate::{apiserver::Apiserver, transcript::Shell};

/// Every version has to give the same output and exit codes.
fn check_commands(kubectl: &str) {
    let cluster = Cluster::start_listening(&[]);
    Shell::new(kubectl, &cluster.path("config")).check("kubectl.txt");
}

#[test]
fn the_oldest_kubectl_works() {
    check_commands(KUBECTLS[0]);
}

#[test]
fn a_kubectl_between_works() {
    check_commands(KUBECTLS[1]);
}

#[test]
fn the_newest_kubectl_works() {
    check_commands(KUBECTLS[2]);
}

#[test]
fn plain_http_requests_follow_the_rules_of_kubernetes() {
    let cluster = ControlPlane::on_loopback(1);
    Shell::new("kubectl", &cluster.config()).check("http.txt");
}

#[test]
fn attributes_classes_claims_of_devices_and_constrained_impersonation_work() {
    let cluster = ControlPlane::on_loopback(1);
    Shell::new("kubectl", &cluster.config()).check("features.txt");
    cluster.ok(&[
        "wait",
        "--for=condition=PodScheduled=false",
        "pods",
        "--all",
        "-A",
        "-n",
        "kube-public",
    ]);
}

#[test]
fn writes_follow_the_rules_of_each_kind() {
    let cluster = ControlPlane::on_loopback(1);
    Shell::new("kubectl", &cluster.config()).check("writes.txt");
}

#[test]
fn kube_apiserver_follows_the_same_rules_of_writes() {
    Shell::new("kubectl", Apiserver::start().kubeconfig()).check("writes.txt");
}

#[test]
fn services_get_their_ip_families() {
    let mut cluster = ControlPlane::new();
    // This pod range leaves Services their usual range.
    cluster.set_pod_cidr("10.244.0.0/16");
    cluster.add_server(&Loopback, &[]);
    cluster.ok(&["ipv6", "on", "fd00:1::/64"]);
    Shell::new("kubectl", &cluster.config()).check("families.txt");
}

#[test]
fn kube_apiserver_gives_the_same_ip_families() {
    let kubernetes = Apiserver::with_ranges("10.96.0.0/16,fd00:1::a60:0/112");
    Shell::new("kubectl", kubernetes.kubeconfig()).check("families.txt");
}

#[test]
fn services_follow_a_cluster_without_ipv4() {
    let mut cluster = ControlPlane::new();
    cluster.set_pod_cidr("10.244.0.0/16");
    cluster.add_server(&Loopback, &[]);
    cluster.ok(&["ipv6", "only", "fd00:1::/64"]);
    Shell::new("kubectl", &cluster.config()).check("ipv6_only.txt");
}

#[test]
fn kube_apiserver_does_the_same_without_ipv4() {
    let kubernetes = Apiserver::with_ranges("fd00:1::a60:0/112");
    Shell::new("kubectl", kubernetes.kubeconfig()).check("ipv6_only.txt");
}

#[test]
fn generated_documents_get_the_answers_of_kube_apiserver() {
    compare_with_kube_apiserver("tests/beside/compare.py");
}

#[test]
fn generated_certificates_get_the_verdicts_of_kube_apiserver() {
    compare_with_kube_apiserver("tests/beside/certificates.py");
}

fn compare_with_kube_apiserver(script: &str) {
    let kubernetes = Apiserver::start();
    let skep = ControlPlane::on_loopback(1);
    let python = Tool::at(in_repository("target/python/bin/python"), &skep.config());
    let paths = [
        in_repository(script),
        kubernetes.kubeconfig().to_owned(),
        skep.config(),
    ];
    let [script, theirs, ours] = paths
        .each_ref()
        .map(|path| path.to_str().expect("a path in UTF-8"));
    python.ok(&["-B", script, theirs, ours]);
}
