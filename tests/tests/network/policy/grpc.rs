//! The shop's gRPC services. Server and clients are the program under test, mounted with the machine's libraries.

use std::path::Path;

use serde_json::json;
use skep_tests::{Cluster, SLEEPER, eventually, released};

use super::{SOON, edge, wait_ready};

const SERVICE: &str = "---\n{apiVersion: v1, kind: Service, metadata: {name: ledger}, spec: {selector: {app: ledger}, ports: [{port: 9000}]}}\n";
const SERVE: &str = "exec /skep server --init --listen 0.0.0.0:9000 --advertise ledger:9000 --pod-cidr 172.29.0.0/16 --service-cidr 172.30.0.0/16";

pub(crate) fn ledger_answers_only_its_client(cluster: &Cluster) {
    let pods = [
        ("ledger", SERVE),
        ("billing", "exec /start"),
        ("reviews", "exec /start"),
    ];
    cluster.apply(
        &(SERVICE.to_owned()
            + &edge("billing", "ledger")
            + &pods.map(|(name, script)| pod(cluster, name, script)).concat()),
    );
    wait_ready(cluster, &pods.map(|(name, _)| name));
    let is_answered = |pod| {
        let call = cluster.skep(&[
            "exec",
            pod,
            "--",
            "busybox",
            "timeout",
            "5",
            "/skep",
            "get",
            "namespaces",
        ]);
        call.stdout.contains("kube-system")
    };
    eventually("billing calls the ledger", SOON, || {
        is_answered("billing").then_some(())
    });
    assert!(!is_answered("reviews"), "the same credentials, but no rule");
}

fn pod(cluster: &Cluster, name: &str, script: &str) -> String {
    let libraries = ["lib", "lib64"].map(|name| (name, Path::new("/").join(name)));
    let libraries = libraries.into_iter().filter(|(_, path)| path.exists());
    let paths = libraries.chain([
        ("skep", released::under_test()),
        ("shared", cluster.path("ledger")),
    ]);
    let (volumes, mounts): (Vec<_>, Vec<_>) = paths
        .map(|(name, path)| {
            (
                json!({ "name": name, "hostPath": { "path": path } }),
                json!({ "name": name, "mountPath": format!("/{name}"), "readOnly": name != "shared" }),
            )
        })
        .unzip();
    let container = json!({
        "name": "main", "image": SLEEPER, "command": ["sh", "-c", script], "volumeMounts": mounts,
        "env": [{ "name": "SKEP_CONFIG", "value": "/shared/config" }],
    });
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name, "labels": { "app": name } },
        "spec": { "terminationGracePeriodSeconds": 1, "containers": [container], "volumes": volumes },
    });
    format!("---\n{pod}\n")
}
