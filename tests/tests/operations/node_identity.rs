//! A machine keeps its node identity: with another host name, after `docker system prune`, and with a new cluster.

use std::{process::Stdio, time::Duration};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use skep_tests::{Background, Cluster, Engine, SLEEPER, eventually, log_file, words};

const SOON: Duration = Duration::from_secs(60);

/// A running `skep up` without `--node-name`, on a machine with this host name.
struct Up(Background);

impl Up {
    fn start(cluster: &Cluster, host_name: &str) -> Self {
        Self::start_with(cluster, host_name, &[])
    }

    fn start_with(cluster: &Cluster, host_name: &str, flags: &[&str]) -> Self {
        let skep = cluster.command(&[]).get_program().to_owned();
        // The host name is set in a namespace of the process; the machine's stays unchanged.
        let child = cluster
            .engine
            .command("unshare")
            .args(["--uts", "sh", "-c", r#"hostname "$0" && exec "$@""#, host_name])
            .arg(skep)
            .args(["up", "--listen", "none", "--docker-host", &cluster.engine.host()])
            .args(flags)
            .arg("--data-dir")
            .arg(cluster.path("data"))
            .env("SKEP_CONFIG", cluster.path("config"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log_file(cluster.path("log")))
            .spawn();
        let up = Self(Background(child.expect("unshare is installed")));
        eventually("a node is ready", SOON, || {
            let wait = ["wait", "--for=condition=Ready", "node", "--all", "--timeout=10s"];
            (cluster.path("config").exists() && cluster.skep(&wait).code == 0).then_some(())
        });
        up
    }

    /// Stops it gracefully.
    fn stop(mut self) {
        let Background(child) = &mut self.0;
        let pid = Pid::from_raw(i32::try_from(child.id()).expect("a pid"));
        kill(pid, Signal::SIGTERM).expect("it runs");
        child.wait().expect("its end");
    }
}

fn with_a_volume() -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata: {{name: db}}
spec:
  selector: {{matchLabels: {{app: db}}}}
  template:
    metadata: {{labels: {{app: db}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{{name: db, image: '{SLEEPER}', imagePullPolicy: Never, volumeMounts: [{{name: d, mountPath: /data}}]}}]
      volumes: [{{name: d, emptyDir: {{}}}}]
"
    )
}

fn pod_containers(cluster: &Cluster) -> Vec<String> {
    let label = "label=skep.io/pod-uid";
    cluster
        .engine
        .docker_lines(&["ps", "-q", "--no-trunc", "--filter", label])
}

#[test]
fn under_another_host_name_pods_and_their_volumes_stay_as_they_are() {
    let cluster = Cluster::prepare(Engine::own("rename", 34));
    let up = Up::start(&cluster, "box-a");
    cluster.apply(&with_a_volume());
    cluster.ok(&["rollout", "status", "deployment/db", "--timeout=60s"]);
    let containers = pod_containers(&cluster);
    let [container] = &containers[..] else {
        panic!("{containers:?}")
    };
    let exec = |command: &str| cluster.engine.docker(&["exec", container, "sh", "-c", command]);
    assert!(exec("echo precious >/data/f").status.success());
    up.stop();

    let up = Up::start(&cluster, "box-b");
    cluster.ok(&words(
        "wait --for=jsonpath={.status.readyReplicas}=1 deployment/db --timeout=60s",
    ));
    assert_eq!(cluster.ok(&["get", "nodes", "-o", "name"]).trim(), "node/box-a");
    assert_eq!(pod_containers(&cluster), containers);
    assert_eq!(exec("cat /data/f").stdout, b"precious\n");
    up.stop();
}

#[test]
fn a_pruned_bridge_keeps_no_pod_from_running() {
    let cluster = Cluster::prepare(Engine::own("prune", 35));
    let on_bridge = ["--pod-network", "engine"];
    let up = Up::start_with(&cluster, "box-a", &on_bridge);
    let networks = || {
        let filter = "label=skep.io/cluster";
        cluster
            .engine
            .docker_lines(&["network", "ls", "-q", "--filter", filter])
    };
    eventually("the pods' bridge is there", SOON, || {
        (networks().len() == 1).then_some(())
    });
    cluster.engine.docker_lines(&["network", "prune", "-f"]);
    assert!(networks().is_empty());
    cluster.apply(&with_a_volume());
    cluster.ok(&["rollout", "status", "deployment/db", "--timeout=60s"]);
    up.stop();
    begin_anew(&cluster, &on_bridge);
}

#[test]
fn a_new_cluster_keeps_no_pod_from_running() {
    let cluster = Cluster::prepare(Engine::own("anew", 36));
    let up = Up::start(&cluster, "box-a");
    cluster.apply(&with_a_volume());
    cluster.ok(&["rollout", "status", "deployment/db", "--timeout=60s"]);
    up.stop();
    begin_anew(&cluster, &[]);
}

/// Starts another cluster on a machine whose data directory was deleted while a pod's container runs on.
fn begin_anew(cluster: &Cluster, flags: &[&str]) {
    let left = pod_containers(cluster);
    std::fs::remove_dir_all(cluster.path("data")).expect("the data directory goes");
    std::fs::remove_file(cluster.path("config")).expect("the config goes");
    let up = Up::start_with(cluster, "box-a", flags);
    cluster.apply(&with_a_volume());
    cluster.ok(&["rollout", "status", "deployment/db", "--timeout=60s"]);
    let running = pod_containers(cluster);
    assert!(
        running.len() == 2 && running.contains(&left[0]),
        "{left:?} {running:?}"
    );
    eventually("the leftovers are reported, with the remedy", SOON, || {
        let log = cluster.log();
        let warning = log
            .lines()
            .any(|line| line.contains("has left") && line.contains("skep reset"));
        warning.then_some(())
    });
    up.stop();
}
