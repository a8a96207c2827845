//! Two instances of `tests/operator` on three servers.

use std::{fs, path::Path};

use skep_tests::{
    Background, ControlPlane,
    kubernetes::{Tool, in_repository},
};

use super::WITHIN;

fn start_operator(name: &str, kubeconfig: &Path) -> Background {
    let program = skep_tests::built_program("skep-test-operator");
    Background(Tool::at(program, kubeconfig).command(&[name]).spawn().unwrap())
}

/// Sets the promotion, and waits for its banner.
fn promote(cluster: &ControlPlane, percent: u8) {
    cluster.apply(&format!(
        "{{apiVersion: shop.example.com/v1, kind: Promotion, metadata: {{name: spring}}, spec: {{percent: {percent}}}}}"
    ));
    cluster.watch(
        "promotion/spring",
        "the operator has seen the promotion",
        WITHIN,
        |promotion| {
            (promotion["status"]["observedGeneration"].as_i64()? == promotion["metadata"]["generation"])
                .then_some(())
        },
    );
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

    let first = start_operator("first", &kubeconfig);
    promote(&cluster, 10);
    cluster.servers[leader].kill();
    promote(&cluster, 20);

    let _second = start_operator("second", &kubeconfig);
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

    assert_eq!(
        cluster.object("promotion/spring")["metadata"]["finalizers"][0],
        "shop.example.com/withdraw"
    );
    kubectl.ok(&["delete", "promotion", "spring", "--timeout=60s"]);
    assert!(
        kubectl
            .ok(&["events", "--for", "promotion/spring"])
            .contains("Withdrawn")
    );
    kubectl.ok(&["wait", "--for=delete", "configmap/spring", "--timeout=60s"]);
}
