//! Two instances of `tests/operator` on three servers.

use std::{fs, path::Path, process::Child};

use skep_tests::{
    ControlPlane, eventually,
    kubernetes::{Tool, in_repository},
};

use super::WITHIN;

struct Instance(Child);

impl Instance {
    fn start(name: &str, kubeconfig: &Path) -> Self {
        let test = std::env::current_exe().unwrap();
        let program = test.parent().unwrap().with_file_name("skep-test-operator");
        Self(Tool::at(program, kubeconfig).command(&[name]).spawn().unwrap())
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

/// Sets the promotion, and waits for its banner.
fn promote(cluster: &ControlPlane, percent: u8) {
    cluster.apply(&format!(
        "{{apiVersion: shop.example.com/v1, kind: Promotion, metadata: {{name: spring}}, spec: {{percent: {percent}}}}}"
    ));
    eventually("the operator has seen the promotion", WITHIN, || {
        let promotion = cluster.object("promotion/spring");
        (promotion["status"]["observedGeneration"].as_i64()? == promotion["metadata"]["generation"])
            .then_some(())
    });
    assert_eq!(
        cluster.object("configmap/spring")["data"]["banner"],
        format!("Sale: {percent} %")
    );
}

#[test]
fn an_operator_survives_the_loss_of_the_leading_server_and_of_its_own_leader() {
    let mut cluster = ControlPlane::on_loopback(3);
    let leader = cluster.leader();
    let kubeconfig = cluster.path("operator");
    fs::copy(cluster.config(), &kubeconfig).unwrap();
    let kubectl = Tool::new("kubectl", &kubeconfig);
    let name = kubectl.ok(&["config", "view", "-o", "jsonpath={.clusters[0].name}"]);
    let follower = format!("--server=https://{}", cluster.addresses[(leader + 1) % 3]);
    kubectl.ok(&["config", "set-cluster", &name, &follower]);
    kubectl.ok(&[
        "apply",
        "-f",
        in_repository("examples/charts/shop/crds").to_str().unwrap(),
    ]);
    kubectl.ok(&["wait", "--for=condition=Established", "crd", "--all"]);

    let first = Instance::start("first", &kubeconfig);
    promote(&cluster, 10);
    cluster.servers[leader].kill();
    promote(&cluster, 20);

    let _second = Instance::start("second", &kubeconfig);
    drop(first);
    promote(&cluster, 30);
    assert_eq!(
        cluster.object("lease/promotions")["spec"]["holderIdentity"],
        "second"
    );
    assert!(
        kubectl
            .ok(&["events", "--for", "promotion/spring"])
            .contains("Sale: 10 %")
    );

    kubectl.ok(&["delete", "promotion", "spring"]);
    kubectl.ok(&["wait", "--for=delete", "configmap/spring", "--timeout=60s"]);
}
