//! Pods on three machines: they reach each other and Services, also during rollouts and after a machine was cut off.

use std::{
    process::{Child, Command, Stdio},
    time::Duration,
};

use serde_json::Value;
use skep_tests::{ControlPlane, LanCluster, SLEEPER, as_soon_as, eventually, manifest};

const SOON: Duration = Duration::from_secs(120);

/// A pod on each machine that connects to others.
const CLIENTS: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: client}
spec:
  replicas: 3
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: client}}}
      containers: [{name: main, image: 'SLEEPER', imagePullPolicy: Never}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
";

/// Connects to the web server at `$0` until there is a file `/tmp/done`, and prints a line for each connection that fails.
const REQUEST_LOOP: &str = r#"
asked=0
until [ -e /tmp/done ]; do
  [ "$(busybox timeout 10 wget -qO- http://$0/version)" = v1 ] || echo lost
  asked=$((asked + 1))
done
[ $asked -gt 10 ] || echo "only $asked connections"
"#;

/// A server with these flags and three nodes, with a web server, its Service and a client on each machine.
fn start(flags: &[&str]) -> LanCluster {
    let site = LanCluster::start(3, 1, flags, &[]);
    site.cluster.apply(&CLIENTS.replace("SLEEPER", SLEEPER));
    site.cluster.apply(&manifest::web("web", 6, ""));
    for name in ["client", "web"] {
        let deployment = format!("deployment/{name}");
        site.cluster
            .ok(&["rollout", "status", &deployment, "--timeout=120s"]);
    }
    site
}

/// A command in the client of a machine; `None` while it has none.
fn client(site: &LanCluster, machine: usize, command: &[&str]) -> Option<Command> {
    let engine = &site.machines[machine].engine;
    let containers = engine.docker_lines(&["ps", "-q", "--filter", "name=_client-"]);
    let mut docker = Command::new("docker");
    docker
        .args(["-H", &engine.host(), "exec", containers.first()?])
        .args(command)
        .stdin(Stdio::null());
    Some(docker)
}

fn reads(site: &LanCluster, machine: usize, url: &str) -> bool {
    let wget = ["busybox", "timeout", "2", "wget", "-qO-", url];
    let output = client(site, machine, &wget).and_then(|mut wget| wget.output().ok());
    output.is_some_and(|output| output.stdout == b"v1")
}

/// The addresses of the web server's pods, on one machine or on all.
fn addresses(site: &LanCluster, machine: Option<usize>) -> Vec<String> {
    let node = machine.map(|machine| site.cluster.agents[machine].name.as_str());
    let pods = site.cluster.pods("app=web");
    let there = pods
        .iter()
        .filter(|pod| node.is_none_or(|node| pod["spec"]["nodeName"] == node));
    there
        .filter_map(|pod| pod["status"]["podIP"].as_str())
        .map(str::to_owned)
        .collect()
}

fn all_reach_all(site: &LanCluster) {
    let pods = addresses(site, None);
    assert_eq!(pods.len(), 6);
    for machine in 0..3 {
        for host in pods
            .iter()
            .map(|pod| format!("{pod}:8080"))
            .chain(["web".to_owned()])
        {
            let url = format!("http://{host}/version");
            eventually(
                &format!("the client of machine {machine} reads {url}"),
                SOON,
                || reads(site, machine, &url).then_some(()),
            );
        }
    }
}

/// Lets the clients connect to the Service at this host meanwhile; returns their errors.
fn client_errors(site: &mut LanCluster, host: &str, meanwhile: impl FnOnce(&mut LanCluster)) -> Vec<String> {
    all_clients(site, &["rm", "-f", "/tmp/done"]);
    let start_client = |machine| -> Child {
        let client = client(site, machine, &["sh", "-c", REQUEST_LOOP, host]);
        let mut client = client.expect("the machine has a client");
        client
            .stdout(Stdio::piped())
            .spawn()
            .expect("docker is installed")
    };
    let clients: Vec<Child> = (0..3).map(start_client).collect();
    meanwhile(site);
    all_clients(site, &["touch", "/tmp/done"]);
    let outputs = clients
        .into_iter()
        .map(|client| client.wait_with_output().expect("its end"));
    outputs
        .map(|output| String::from_utf8_lossy(&output.stdout).into_owned())
        .collect()
}

fn all_clients(site: &LanCluster, command: &[&str]) {
    for machine in 0..3 {
        let done = client(site, machine, command);
        assert!(done.is_some_and(|mut done| done.status().is_ok_and(|status| status.success())));
    }
}

/// Gives the last machine a new lease, and a second card with the default route.
fn move_machine(site: &LanCluster) {
    let script = "ip link add wan0 type veth peer name modem; ip addr add 192.168.8.100/24 dev wan0
        ip link set modem up; ip link set wan0 up; ip route replace default via 192.168.8.1
        ip addr del 192.168.99.3/24 dev eth0; ip addr add 192.168.99.103/24 dev eth0";
    let moved = site.machines[2]
        .engine
        .command("sh")
        .args(["-ec", script])
        .status();
    assert!(moved.expect("iproute2 is installed").success());
    eventually("the node has its new address", SOON, || {
        let node = site
            .cluster
            .ok(&["get", "node", &site.cluster.agents[2].name, "-o", "wide"]);
        node.contains(" 192.168.99.103 ").then_some(())
    });
}

/// Replaces all pods of the web server.
fn roll_out(site: &mut LanCluster) {
    site.cluster.ok(&["rollout", "restart", "deployment/web"]);
    site.cluster
        .ok(&["rollout", "status", "deployment/web", "--timeout=120s"]);
    eventually("the old pods are gone", SOON, || {
        let listed = site.cluster.ok(&["get", "pods", "-l", "app=web", "-o", "name"]);
        (listed.lines().count() == 6).then_some(())
    });
}

/// Restarts the agents one after the other.
fn restart_agents(site: &mut LanCluster) {
    for (index, machine) in site.machines.iter().enumerate() {
        let starts = |cluster: &ControlPlane| {
            let log = cluster.agents[index].log();
            log.matches("pods have their network").count()
        };
        let before = starts(&site.cluster);
        site.cluster.agents[index].stop();
        site.cluster.start_agent(index, machine);
        eventually("the new agent has set up the network", SOON, || {
            (starts(&site.cluster) > before).then_some(())
        });
    }
}

#[test]
fn pods_of_all_machines_are_reached_through_rollouts_and_the_loss_of_a_machine() {
    let mut site = start(&[]);
    all_reach_all(&site);
    assert_eq!(client_errors(&mut site, "web", roll_out), ["", "", ""]);
    let service = site.cluster.object("service/web");
    let address = service["spec"]["clusterIP"].as_str().expect("an address");
    assert_eq!(client_errors(&mut site, address, restart_agents), ["", "", ""]);

    let cut = 2;
    let there = addresses(&site, Some(cut));
    site.machines[cut].cut();
    let neighbour = format!(
        "http://{}:8080/version",
        there.first().expect("the pods are spread")
    );
    eventually("pods of the machine reach each other", SOON, || {
        reads(&site, cut, &neighbour).then_some(())
    });
    site.cluster.wait_for_node(cut, "Unknown");
    eventually("the Service leads to the other machines only", SOON, || {
        let reads = |_| reads(&site, 0, "http://web/version") && reads(&site, 1, "http://web/version");
        (0..10).all(reads).then_some(())
    });

    site.machines[cut].reconnect();
    site.cluster.wait_for_node(cut, "True");
    site.cluster.watch_pods("app=web", "all pods run", SOON, |pods| {
        let is_ready = |pod: &Value| pod["status"]["containerStatuses"][0]["ready"] == true;

        (pods.len() == 6 && pods.iter().all(is_ready)).then_some(())
    });
    all_reach_all(&site);
}

#[test]
fn machines_on_one_link_reach_each_other_without_vxlan_also_at_a_new_address() {
    let site = start(&["--direct-routes"]);
    all_reach_all(&site);
    move_machine(&site);
    all_reach_all(&site);
    for machine in &site.machines {
        let devices = machine
            .engine
            .command("ip")
            .args(["link", "show", "type", "vxlan"])
            .output();
        assert_eq!(devices.expect("iproute2 is installed").stdout, b"");
    }
}

#[test]
fn a_machine_whose_cable_is_pulled_gets_no_connections_after_seconds() {
    let mut site = start(&[]);
    all_reach_all(&site);
    let has_logged = |site: &LanCluster, reason: &str| {
        (0..2)
            .all(|agent| site.cluster.agents[agent].log().contains(reason))
            .then_some(())
    };
    // An agent that is down is no dead node.
    site.cluster.agents[2].kill();
    for machine in (0..2).cycle().take(20) {
        assert!(reads(&site, machine, "http://web/version"));
    }
    assert_eq!(has_logged(&site, "PeerUnreachable"), None);

    site.machines[2].cut();
    let start = std::time::Instant::now();
    as_soon_as("the others avoid the machine", SOON, || {
        has_logged(&site, "PeerUnreachable")
    });
    eprintln!("avoided after {:?}", start.elapsed());
    assert!(
        start.elapsed() < Duration::from_secs(10),
        "long before the servers notice"
    );
    for machine in (0..2).cycle().take(20) {
        assert!(reads(&site, machine, "http://web/version"));
    }

    site.machines[2].reconnect();
    eventually("the others use it again", SOON, || {
        has_logged(&site, "PeerReachable")
    });
}
