//! The Kubernetes API of the real binary: kubectl, Helm, client libraries, plain HTTP, custom resources and the write path.

mod clients;
mod custom;
mod transcript;
mod watchers;
mod writes;

use skep_tests::{Cluster, ControlPlane, kubernetes::KUBECTLS};

use crate::transcript::Shell;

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
fn writes_follow_the_rules_of_each_kind() {
    let cluster = ControlPlane::on_loopback(1);
    Shell::new("kubectl", &cluster.config()).check("writes.txt");
}

#[test]
#[ignore = "needs kube-apiserver: ./dev beside"]
fn kube_apiserver_follows_the_same_rules_of_writes() {
    let kubeconfig = std::env::var_os("APISERVER_KUBECONFIG").expect("tests/apiserver sets it");
    Shell::new("kubectl", kubeconfig.as_ref()).check("writes.txt");
}
