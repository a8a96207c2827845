//! Stateful sets and daemon sets on real engines: names, updates, draining, and a machine that is cut off.

use std::time::Duration;

use serde_json::Value;
use skep_tests::{Cluster, ControlPlane, Engine, Lan, Machine, SLEEPER, WEB_V1, WEB_V2, eventually, words};

const SOON: Duration = Duration::from_secs(120);

/// A stateful set of web servers with its headless service, a client, and a daemon set.
const SHOP: &str = "
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {clusterIP: None, selector: {app: web}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: web}
spec:
  replicas: 2
  serviceName: web
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: 'WEB'
        imagePullPolicy: Never
        readinessProbe: {httpGet: {path: /ready, port: 8080}, periodSeconds: 1}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: log}
spec:
  selector: {matchLabels: {app: log}}
  template:
    metadata: {labels: {app: log}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: 'SLEEPER', imagePullPolicy: Never}]
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'SLEEPER', imagePullPolicy: Never}]
";

fn shop() -> String {
    SHOP.replace("WEB", WEB_V1).replace("SLEEPER", SLEEPER)
}

/// A client reads the version of each pod under its own name.
fn versions_are(cluster: &Cluster, expected: &str) {
    for pod in ["web-0", "web-1"] {
        let url = format!("http://{pod}.web.shop.svc:8080/version");
        eventually(&format!("{url} is {expected}"), SOON, || {
            let answer = cluster.skep(&["-n", "shop", "exec", "client", "--", "wget", "-qO-", &url]);
            (answer.stdout == expected).then_some(())
        });
    }
}

#[test]
fn each_pod_keeps_its_name_through_updates_and_a_drain() {
    let cluster = Cluster::start_on_with(Engine::own("sets", 36), &["--pod-network", "skep"]);
    cluster.ok(&["create", "namespace", "shop"]);
    let applied = cluster.skep_with_input(&["-n", "shop", "apply", "-f", "-"], &shop());
    assert_eq!(applied.code, 0, "{applied:?}");
    let rolled = |set: &str| cluster.ok(&["-n", "shop", "rollout", "status", set, "--timeout=120s"]);
    rolled("daemonset/log");
    rolled("statefulset/web");
    versions_are(&cluster, "v1");

    let image = |image: &str| {
        let image = format!("main={image}");
        cluster.ok(&["-n", "shop", "set", "image", "statefulset/web", &image]);
    };
    image("skep-test/none:1");
    eventually("the broken template has reached a pod", SOON, || {
        let pod = cluster.skep(&["-n", "shop", "get", "pod/web-1", "-o", "json"]);
        pod.stdout.contains("skep-test/none:1").then_some(())
    });
    image(WEB_V2);
    rolled("statefulset/web");
    versions_are(&cluster, "v2");
    cluster.ok(&words("-n shop rollout undo statefulset/web --to-revision=1"));
    rolled("statefulset/web");
    versions_are(&cluster, "v1");

    let daemon = cluster.ok(&["-n", "shop", "get", "pods", "-l", "app=log", "-o", "name"]);
    let node = cluster.node().to_owned();
    cluster.ok(&["drain", &node, "--ignore-daemonsets", "--force", "--timeout=120s"]);
    assert_eq!(
        cluster.ok(&["-n", "shop", "get", "pods", "-l", "app=log", "-o", "name"]),
        daemon
    );
    cluster.ok(&["uncordon", &node]);
    rolled("statefulset/web");
    let pods = cluster.ok(&["-n", "shop", "get", "pods", "-l", "app=web", "-o", "name"]);
    assert_eq!(pods, "pod/web-0\npod/web-1\n");
}

#[test]
fn a_pod_on_a_machine_that_is_cut_off_is_replaced_once_the_node_is_declared_lost() {
    let lan = Lan::new();
    let machines: Vec<Machine> = (0..2).map(|index| lan.machine(60 + index)).collect();
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&machines[0], &[]);
    for machine in &machines {
        cluster.add_agent(machine, &machine.engine.host(), &[]);
    }
    let set = shop();
    let set = set
        .split("---")
        .nth(1)
        .expect("the stateful set")
        .replace("serviceName: web", "");
    cluster.apply(&set);
    cluster.ok(&["rollout", "status", "statefulset/web", "--timeout=120s"]);
    let lost = cluster.agents[1].name.clone();
    let on_lost = |pod: &&Value| pod["spec"]["nodeName"] == *lost;
    let pod = cluster
        .pods("app=web")
        .iter()
        .find(on_lost)
        .cloned()
        .expect("they are spread");
    let name = pod["metadata"]["name"].as_str().expect("a name").to_owned();
    let containers = || {
        machines[1]
            .engine
            .docker_lines(&["ps", "-q", "--filter", "label=skep.io/node"])
    };
    let before = containers();

    let refused = cluster.skep(&["node", "lost", &lost]);
    assert!(
        refused.code == 1 && refused.stderr.contains("still reports"),
        "{refused:?}"
    );
    machines[1].cut();
    cluster.wait_for_node(1, "Unknown");
    eventually("the set reports why it waits", SOON, || {
        let described = cluster.ok(&["describe", "statefulset", "web"]);
        described
            .contains(&format!("skep node lost {lost}"))
            .then_some(())
    });
    let same = cluster.object(&format!("pod/{name}"));
    assert_eq!(same["metadata"]["uid"], pod["metadata"]["uid"]);
    assert_eq!(containers(), before, "it runs on where nobody sees it");

    // Until this list is empty, the volumes of CSI drivers stay attached.
    let in_use = r#"{"status": {"volumesInUse": ["kubernetes.io/csi/disk.example.com^data"]}}"#;
    cluster.ok(&[
        "patch",
        "node",
        &lost,
        "--subresource=status",
        "--type=merge",
        "-p",
        in_use,
    ]);
    let volumes_in_use = || cluster.object(&format!("node/{lost}"))["status"]["volumesInUse"].take();
    assert!(volumes_in_use().is_array());
    cluster.ok(&["node", "lost", &lost]);
    assert_eq!(volumes_in_use(), Value::Null);
    cluster.ok(&["rollout", "status", "statefulset/web", "--timeout=120s"]);
    let other = cluster.object(&format!("pod/{name}"));
    assert_eq!(other["spec"]["nodeName"], *cluster.agents[0].name);
    machines[1].reconnect();
    cluster.wait_for_node(1, "True");
    eventually("the old pod is stopped", SOON, || {
        containers().is_empty().then_some(())
    });
    assert_eq!(
        cluster.object(&format!("pod/{name}"))["metadata"]["uid"],
        other["metadata"]["uid"]
    );
}
