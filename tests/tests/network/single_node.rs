//! Pods on a real engine and kernel: whom they reach, who reaches them, and what does not cut them off.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use skep_tests::{
    Background, Cluster, ControlPlane, Engine, Host, Lan, SLEEPER, WEB_V1, as_soon_as, eventually, words,
};
use tempfile::TempDir;

const SOON: Duration = Duration::from_secs(60);

/// A web server behind a Service and a port of the node, and a client pod.
const PODS: &str = "
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'WEB', imagePullPolicy: Never, ports: [{containerPort: 8080, hostPort: 8099}]}]
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'SLEEPER', imagePullPolicy: Never}]
";

/// Reads the page at `$0`, within three seconds.
const FETCH: &str = "wget -qO- $0 & asked=$!; (sleep 3; kill $asked) >/dev/null 2>&1 & wait $asked";

/// A machine with a cluster, on a network with a web server outside of it.
struct Site {
    _outside: Background,
    cluster: Cluster,
    /// The machine's address on the network.
    address: String,
    lan: Lan,
    _page: TempDir,
}

impl Site {
    fn new() -> Self {
        let lan = Lan::new();
        let page = tempfile::tempdir().expect("a directory");
        fs::write(page.path().join("index.html"), "outside").expect("a page");
        let outside = lan
            .command(Path::new("busybox"))
            .args(["httpd", "-f", "-p", "8000", "-h"])
            .arg(page.path())
            .stdin(Stdio::null())
            .spawn();
        let machine = lan.machine(0);
        let address = machine.address();
        let cluster = Cluster::start_on_with(machine.engine, &["--max-pods", "250"]);
        cluster.apply(&PODS.replace("WEB", WEB_V1).replace("SLEEPER", SLEEPER));
        cluster.ok(&words(
            "wait --for=condition=Ready pod/web pod/client --timeout=60s",
        ));
        Self {
            cluster,
            address,
            _outside: Background(outside.expect("busybox is installed")),
            lan,
            _page: page,
        }
    }

    /// The client gets this page. Goes through the engine, which also runs without skep.
    fn client_reads(&self, url: &str, expected: &str) {
        self.pod_reads("client", url, expected);
    }

    /// The same for any pod.
    fn pod_reads(&self, pod: &str, url: &str, expected: &str) {
        let label = format!("label=skep.io/pod-name={pod}");
        eventually(&format!("{pod} reads {url}"), SOON, || {
            let containers = self
                .cluster
                .engine
                .docker_lines(&["ps", "-q", "--filter", &label]);
            let wget = ["exec", containers.first()?, "sh", "-c", FETCH, url];
            let output = self.cluster.engine.docker(&wget);
            (output.stdout == expected.as_bytes()).then_some(())
        });
    }

    fn all_is_reached(&self) {
        let text = |resource: &str, field: &str| {
            let object = self.cluster.object(resource);
            object
                .pointer(field)
                .and_then(|value| value.as_str())
                .map(str::to_owned)
        };
        let pod = text("pod/web", "/status/podIP").expect("the pod's address");
        let service = text("service/web", "/spec/clusterIP").expect("the Service's address");
        self.client_reads(&format!("http://{pod}:8080/version"), "v1");
        self.client_reads(&format!("http://{service}/version"), "v1");
        self.client_reads("http://web/version", "v1");
        self.pod_reads("web", "http://web.default/version", "v1");
        self.machine_reads(&format!("http://{pod}:8080/version"));
        self.machine_reads(&format!("http://{service}/version"));
        self.machine_reads("http://127.0.0.1:8099/version");
        self.client_reads("http://192.168.99.254:8000/", "outside");
    }

    /// A program of the machine itself gets the page of the web server.
    fn machine_reads(&self, url: &str) {
        reads(self.cluster.engine.command("busybox"), url);
    }

    /// A program elsewhere on the network does.
    fn neighbour_reads(&self, url: &str) {
        reads(self.lan.command(Path::new("busybox")), url);
    }
}

fn reads(mut busybox: Command, url: &str) {
    busybox
        .args(["timeout", "3", "busybox", "wget", "-qO-", url])
        .stderr(Stdio::null());
    eventually(&format!("{url} answers"), SOON, || {
        let output = busybox.output().expect("busybox is installed");
        (output.stdout == b"v1").then_some(())
    });
}

#[test]
fn pods_reach_each_other_services_and_the_world_whatever_happens_to_rules_agent_and_engine() {
    let mut site = Site::new();
    site.all_is_reached();
    let port = format!("http://{}:8099/version", site.address);
    site.neighbour_reads(&port);

    let flushed = site
        .cluster
        .engine
        .command("nft")
        .args(["flush", "ruleset"])
        .status();
    assert!(flushed.expect("nft is installed").success());
    site.all_is_reached();

    let running = site.cluster.running_containers();
    site.cluster.kill();
    site.client_reads("http://192.168.99.254:8000/", "outside");
    site.cluster.up_and_wait();
    site.all_is_reached();
    assert_eq!(site.cluster.running_containers(), running);

    site.cluster.engine.stop();
    site.cluster.engine.start();
    site.all_is_reached();
    site.neighbour_reads(&port);
}

#[test]
fn a_command_that_is_not_in_the_image_is_reported_as_missing() {
    let cluster = Cluster::start_on(Engine::own("gate", 43));
    let container = format!("{{name: main, image: '{SLEEPER}', imagePullPolicy: Never, command: [nope]}}");
    cluster.apply(&skep_tests::manifest::pod(
        "lost",
        &container,
        "restartPolicy: Never",
    ));
    let ended = as_soon_as("the pod has failed", SOON, || {
        let pod = cluster.object("pod/lost");
        let state = &pod["status"]["containerStatuses"][0]["state"]["terminated"];
        state.is_object().then(|| state.clone())
    });
    assert_eq!(ended["reason"], "StartError", "{ended}");
    let message = ended["message"].as_str().unwrap_or_default();
    assert!(
        message.contains(r#"exec: "nope": executable file not found in $PATH"#),
        "{message}"
    );
    let events = cluster.ok(&["events", "--for", "pod/lost"]);
    assert!(events.contains("executable file not found"), "{events}");
}

#[test]
fn a_container_that_the_last_agent_left_at_the_gate_gets_to_run_its_command() {
    let mut cluster = Cluster::start_on(Engine::own("held", 45));
    let container = format!("{{name: main, image: '{SLEEPER}', imagePullPolicy: Never}}");
    for name in ["free", "blocked"] {
        cluster.apply(&skep_tests::manifest::pod(name, &container, ""));
    }
    cluster.ok(&words(
        "wait --for=condition=Ready pod/free pod/blocked --timeout=60s",
    ));
    cluster.kill();
    // A restart gives a container a new network namespace, and no agent connects it.
    let restart = |pod: &str| {
        let label = format!("label=skep.io/pod-name={pod}");
        let id = cluster
            .engine
            .docker_lines(&["ps", "-q", "--filter", &label])
            .remove(0);
        cluster.engine.docker_lines(&["restart", "-t", "0", &id]);
        id
    };
    let (free, blocked) = (restart("free"), restart("blocked"));
    let pid = cluster
        .engine
        .docker_lines(&["inspect", "-f", "{{.State.Pid}}", &blocked])
        .remove(0);
    let occupied = Command::new("nsenter")
        .args(["-n", "-t", &pid])
        .args(words("ip link add eth0 type bridge"))
        .status();
    assert!(occupied.expect("nsenter is installed").success());

    cluster.up_and_wait();
    let running = |pod: &str| {
        let label = format!("label=skep.io/pod-name={pod}");
        eventually(&format!("{pod} runs its command"), SOON, || {
            let id = cluster
                .engine
                .docker_lines(&["ps", "-q", "--filter", &label])
                .pop()?;
            let first = cluster
                .engine
                .docker(&["exec", &id, "cat", "/proc/1/cmdline"])
                .stdout;
            (!first.is_empty() && !first.starts_with(b"/dev/skep-gate")).then_some(id)
        })
    };
    assert_eq!(running("free"), free);
    assert_ne!(running("blocked"), blocked);
    cluster.ok(&words(
        "wait --for=condition=Ready pod/free pod/blocked --timeout=60s",
    ));
}

/// Fails unless its first program reaches the outside at once.
const EAGER: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: eager}
spec:
  replicas: COUNT
  selector: {matchLabels: {app: eager}}
  template:
    metadata: {labels: {app: eager}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: 'SLEEPER'
        imagePullPolicy: Never
        command: [sh, -c, 'busybox timeout 10 wget -qO- http://192.168.99.254:8000/ || exit 1; exec /start']
";

#[test]
fn of_many_pods_that_start_at_once_none_starts_without_its_network() {
    start_at_once(50);
}

#[test]
#[ignore = "a part of ./dev soak"]
fn of_two_hundred_pods_that_start_at_once_none_starts_without_its_network() {
    start_at_once(200);
}

fn start_at_once(count: usize) {
    let site = Site::new();
    site.cluster.apply(
        &EAGER
            .replace("SLEEPER", SLEEPER)
            .replace("COUNT", &count.to_string()),
    );
    let ready = format!("--for=jsonpath={{.status.readyReplicas}}={count}");
    site.cluster
        .ok(&["wait", &ready, "deployment/eager", "--timeout=400s"]);
    let restarts = "jsonpath={.items[*].status.containerStatuses[0].restartCount}";
    let restarts = site
        .cluster
        .ok(&["get", "pods", "-l", "app=eager", "-o", restarts]);
    assert_eq!(restarts.split_whitespace().collect::<Vec<_>>(), vec!["0"; count]);
}

#[test]
fn a_node_that_joins_with_a_network_in_the_clusters_ranges_reports_the_overlap() {
    let lan = Lan::new();
    let machine = lan.machine(0);
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.set_pod_cidr("10.64.0.0/16");
    cluster.add_server(&machine, &[]);
    let added = machine
        .engine
        .command("ip")
        .args(["address", "add", "10.64.7.1/24", "dev", "eth0"])
        .status();
    assert!(added.expect("iproute2 is installed").success());
    cluster.add_agent(&machine, &machine.engine.host(), &[]);
    let described = eventually("the overlap is an event of the node", SOON, || {
        Some(cluster.ok(&["describe", "nodes"])).filter(|text| text.contains("NetworkOverlap"))
    });
    let overlap = "network 10.64.7.0/24 at eth0 overlaps the pod CIDR 10.64.0.0/16";
    assert!(described.contains(overlap), "{described}");
    assert_eq!(described.matches("NetworkOverlap").count(), 1, "{described}");
}
