//! The gateway in `examples/`: its manifests serve as written, and its policies hold.

use std::{fs, path::Path, time::Duration};

use skep_tests::{Cluster, Engine, Outcome, SLEEPER, eventually, make_gateway};

const SOON: Duration = Duration::from_secs(60);

/// A pod in the gateway's namespace and one in another.
const CLIENTS: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: staging}
---
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: production}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'SLEEPER', imagePullPolicy: Never}]
---
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: staging}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'SLEEPER', imagePullPolicy: Never}]
";

fn example(name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../examples")
        .join(name);
    fs::read_to_string(path).expect("the example is there")
}

/// A cluster with the examples applied and all pods ready.
fn start() -> Cluster {
    let engine = Engine::own("gateway", 44);
    make_gateway(&engine);
    let cluster = Cluster::start_on_with(engine, &["--pod-network", "skep"]);
    cluster.apply(&example("api-gateway.yaml"));
    cluster.apply(&example("api-gateway-network.yaml"));
    cluster.apply(&CLIENTS.replace("SLEEPER", SLEEPER));
    for namespace in ["production", "staging"] {
        let client = ["--for=condition=Ready", "pod/client", "-n", namespace];
        cluster.ok(&[&["wait", "--timeout=60s"][..], &client].concat());
    }
    let status = ["rollout", "status", "deployment/api-gateway", "-n", "production"];
    cluster.ok(&[&status[..], &["--timeout=120s"]].concat());
    cluster
}

/// The page as the client in this namespace reads it.
fn read(cluster: &Cluster, namespace: &str, url: &str) -> Outcome {
    let wget = ["busybox", "timeout", "3", "wget", "-qO-", url];
    cluster.skep(&[&["exec", "pod/client", "-n", namespace, "--"][..], &wget].concat())
}

/// The version as a client outside the cluster reads it, which trusts the cluster's CA.
fn read_outside(cluster: &Cluster) -> Option<String> {
    let ca = cluster.skep(&["ca", "services"]);
    fs::write(cluster.path("ca.crt"), ca.stdout).expect("the directory takes files");
    let output = cluster
        .engine
        .command("curl")
        .args(["-sf", "--max-time", "5", "--cacert"])
        .arg(cluster.path("ca.crt"))
        .args([
            "--resolve",
            "api.company.com:443:127.0.0.1",
            "https://api.company.com/api/version",
        ])
        .output()
        .expect("curl is installed");
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[test]
fn the_gateway_serves_clients_outside_and_its_namespace_and_denies_others() {
    let cluster = start();
    let version = eventually("the gateway answers at its host", SOON, || read_outside(&cluster));
    assert_eq!(version, "v2.1.0");
    for (url, expected) in [
        ("http://api-gateway-service:8080/api/version", "v2.1.0"),
        ("http://api-gateway-metrics:9090/metrics", "requests 1"),
    ] {
        eventually(&format!("{url} answers"), SOON, || {
            let page = read(&cluster, "production", url);
            (page.stdout.trim() == expected).then_some(())
        });
    }
    let from_outside = "http://api-gateway-service.production:8080/api/version";
    let page = read(&cluster, "staging", from_outside);
    assert!(page.code != 0 && page.stdout.is_empty(), "{page:?}");

    let service = "service/production/api-gateway-service:8080";
    let reaches = |client: &str| cluster.skep(&["can-reach", client, service]);
    let allowed = reaches("pod/production/client");
    assert!(
        allowed.code == 0 && allowed.stdout.starts_with("yes"),
        "{allowed:?}"
    );
    let denied = reaches("pod/staging/client");
    assert!(
        denied.code == 1 && denied.stdout.starts_with("no\n"),
        "{denied:?}"
    );
    assert!(
        denied.stdout.contains("NetworkPolicy production/default-deny"),
        "{denied:?}"
    );
}
