//! The policy matrix of the dataplane's tests, through a server, three agents and three engines: nine pods in three namespaces connect
//! to each other at two ports over TCP and UDP, and exactly the connections that the definition allows arrive.

#[path = "../../../../crates/net-plan/tests/it/definition.rs"]
mod definition;
#[path = "../../../../crates/net-kernel/tests/it/matrix/policies.rs"]
mod policies;

use std::{
    collections::BTreeSet,
    iter,
    net::{SocketAddr, TcpListener, UdpSocket},
    time::{Duration, Instant},
};

use definition::World;
use futures::future::join_all;
use policies::SPECS;
use serde_json::{from_value, json};
use skep_api::{Namespace, NetworkPolicy, Object, Pod, Protocol, Resource, yaml};
use skep_tests::{ControlPlane, Engine, Lan, SLEEPER};
use tokio::{net::TcpSocket, task::coop::unconstrained, time::timeout};

use super::SOON;

const NAMESPACES: [&str; 3] = ["x", "y", "z"];
const PODS: [&str; 3] = ["a", "b", "c"];
const PORTS: [u16; 2] = [80, 81];
const CONNECT_WITHIN: Duration = Duration::from_millis(200);

/// The addresses of client and server, the protocol and the port.
type Connection = (String, String, Protocol, u16);

/// A pod, and sockets of the test in its network namespace.
struct Member {
    pod: Pod,
    network: skep_net_kernel::Namespace,
    sockets: [(u16, TcpListener, UdpSocket); 2],
}

impl Member {
    fn start(cluster: &ControlPlane, namespace: &str, node: usize, engine: &Engine) -> Self {
        let name = PODS[node];
        let http = if namespace == "x" { PORTS[0] } else { PORTS[1] };
        let ports = json!([{"name": "http", "containerPort": http}, {"name": "dns", "containerPort": 81, "protocol": "UDP"}]);
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": namespace, "labels": {"pod": name}},
            "spec": {"nodeName": cluster.agents[node].name, "containers": [{"name": "main", "image": SLEEPER, "ports": ports}]},
        });
        cluster.apply(&pod.to_string());
        let pod = format!("pod/{name}");
        cluster.ok(&[
            "wait",
            "--for=condition=Ready",
            "-n",
            namespace,
            &pod,
            "--timeout=120s",
        ]);
        let container = engine.docker_lines(&["ps", "-q", "--latest"]);
        let pid = engine.docker_lines(&["inspect", "--format", "{{.State.Pid}}", &container[0]]);
        let network = skep_net_kernel::Namespace::of_process(pid[0].parse().unwrap()).unwrap();
        Self {
            pod: get(cluster, namespace, &pod),
            sockets: network.run(|| PORTS.map(listen)).unwrap(),
            network,
        }
    }

    fn address(&self) -> String {
        self.pod.status.pod_ip.clone()
    }

    /// Sends a datagram to each address, and returns the attempts to connect to them.
    fn connect(&self, targets: Vec<SocketAddr>) -> Vec<impl Future + use<>> {
        let connect = |to| {
            UdpSocket::bind("0.0.0.0:0").unwrap().send_to(b"?", to).unwrap();
            TcpSocket::new_v4().unwrap().connect(to)
        };
        self.network
            .run(|| targets.into_iter().map(connect).collect())
            .unwrap()
    }

    /// The connections that have arrived since the last call.
    fn arrivals(&self) -> impl Iterator<Item = Connection> {
        self.sockets.iter().flat_map(move |(port, tcp, udp)| {
            let tcp = iter::from_fn(|| Some((tcp.accept().ok()?.1, Protocol::Tcp)));
            let udp = iter::from_fn(|| Some((udp.recv_from(&mut [0]).ok()?.1, Protocol::Udp)));
            tcp.chain(udp)
                .map(move |(from, protocol)| (from.ip().to_string(), self.address(), protocol, *port))
        })
    }
}

fn listen(port: u16) -> (u16, TcpListener, UdpSocket) {
    let tcp = TcpListener::bind(("0.0.0.0", port)).unwrap();
    let udp = UdpSocket::bind(("0.0.0.0", port)).unwrap();
    tcp.set_nonblocking(true).unwrap();
    udp.set_nonblocking(true).unwrap();
    (port, tcp, udp)
}

fn get<K: Resource + Clone>(cluster: &ControlPlane, namespace: &str, resource: &str) -> K {
    let object: Object =
        serde_json::from_str(&cluster.ok(&["get", "-n", namespace, resource, "-o", "json"])).unwrap();
    K::from_object(&object).unwrap().clone()
}

/// Every client with every port of every other pod.
fn attempts(members: &[Member]) -> impl Iterator<Item = (&Member, &Member, u16)> {
    let pairs = members
        .iter()
        .flat_map(move |from| members.iter().map(move |to| (from, to)));
    pairs
        .filter(|(from, to)| from.address() != to.address())
        .flat_map(|(from, to)| PORTS.map(|port| (from, to, port)))
}

#[tokio::main(flavor = "current_thread")]
async fn observed(members: &[Member]) -> BTreeSet<Connection> {
    let connecting = join_all(members.iter().flat_map(|client| {
        let own = attempts(members).filter(|(from, ..)| from.address() == client.address());
        client.connect(
            own.map(|(_, to, port)| SocketAddr::new(to.address().parse().unwrap(), port))
                .collect(),
        )
    }));
    // Refused connections never complete: the servers record which ones have arrived.
    drop(timeout(CONNECT_WITHIN, unconstrained(connecting)).await);
    members.iter().flat_map(Member::arrivals).collect()
}

fn defined(members: &[Member], world: &World<'_>) -> BTreeSet<Connection> {
    let mut allowed = BTreeSet::new();
    for (from, to, port) in attempts(members) {
        for protocol in [Protocol::Tcp, Protocol::Udp] {
            let connection = definition::Connection {
                from: &from.pod,
                to: &to.pod,
                protocol,
                port,
            };
            if world.may_leave(connection) && world.may_arrive(connection) {
                allowed.insert((from.address(), to.address(), protocol, port));
            }
        }
    }
    allowed
}

/// Applies a policy, and waits until the connections are those of the definition.
fn check(cluster: &ControlPlane, namespaces: &[Namespace], members: &[Member], spec: &str) {
    let document = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "matrix", "namespace": "x"},
        "spec": yaml::documents(spec).unwrap()[0],
    });
    cluster.apply(&document.to_string());
    let policy: Object = from_value(document).unwrap();
    let policies = vec![NetworkPolicy::from_object(&policy).unwrap()];
    wait_for(members, &World { namespaces, policies }, spec);
    cluster.ok(&["delete", "-n", "x", "networkpolicy/matrix"]);
    wait_for(
        members,
        &World {
            namespaces,
            policies: Vec::new(),
        },
        "no policy",
    );
}

fn wait_for(members: &[Member], world: &World<'_>, what: &str) {
    let expected = defined(members, world);
    let start = Instant::now();
    loop {
        let wrong = &observed(members) ^ &expected;
        if wrong.is_empty() {
            return;
        }
        assert!(start.elapsed() < SOON, "{what}: not as defined: {wrong:?}");
    }
}

#[test]
fn some_policies_match_the_specification_on_three_machines() {
    check_on_three_machines(SPECS.into_iter().rev().step_by(7));
}

#[test]
#[ignore = "a part of ./dev soak"]
fn each_policy_matches_the_specification_on_three_machines() {
    check_on_three_machines(SPECS);
}

fn check_on_three_machines(specs: impl IntoIterator<Item = &'static str>) {
    let lan = Lan::new();
    let machines = [0, 1, 2].map(|index| lan.machine(index));
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.set_pod_cidr("10.64.0.0/16");
    cluster.add_server(&machines[0], &[]);
    for machine in &machines {
        cluster.add_agent(machine, &machine.engine.host(), &[]);
    }
    let mut namespaces = Vec::new();
    let mut members = Vec::new();
    for name in NAMESPACES {
        let labels = json!({"ns": name, "kubernetes.io/metadata.name": name});
        cluster.apply(
            &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
                .to_string(),
        );
        namespaces.push(get(&cluster, name, &format!("namespace/{name}")));
        for (node, machine) in machines.iter().enumerate() {
            members.push(Member::start(&cluster, name, node, &machine.engine));
        }
    }
    for spec in specs {
        // The specs count the blocks of nodes from 1, a server from 0.
        check(
            &cluster,
            &namespaces,
            &members,
            &spec.replace("10.64.3.", "10.64.0."),
        );
    }
}
