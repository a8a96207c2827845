//! Nine pods on three nodes, whose kernels have the rules that the planner makes of policies.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr, TcpListener, UdpSocket},
    time::Duration,
};

use serde_json::json;
use skep_api::{Namespace, NetworkPolicy, Object, ObjectKey, Pod, Protocol, Resource};
use skep_net_kernel::{Dataplane, Kernel};
use skep_net_plan::{IpFamily, Planner, links::interface_of, settings::Settings};
use tokio::{net::TcpSocket, sync::mpsc, task::JoinSet, time::timeout};

use crate::support::{Container, block, block_on, node, run};

const NAMESPACES: [&str; 3] = ["x", "y", "z"];
const PODS: [&str; 3] = ["a", "b", "c"];
pub(super) const PORTS: [u16; 2] = [80, 81];

/// For connections that have to come.
const TIMEOUT: Duration = Duration::from_secs(20);
/// For those that must not, after all others have come: packets are on their way for microseconds.
const GRACE: Duration = Duration::from_millis(30);

/// From a pod to another one, by their indexes.
pub(super) type Connection = (usize, usize, Protocol, u16);

pub(super) struct Testbed {
    nodes: Vec<Node>,
    pub(super) namespaces: Vec<Namespace>,
    pub(super) pods: Vec<Pod>,
    containers: Vec<Container>,
    arrived: mpsc::UnboundedReceiver<(IpAddr, usize, Protocol, u16)>,
    servers: JoinSet<()>,
}

struct Node {
    container: Container,
    kernel: Kernel,
    planner: Planner,
}

impl Testbed {
    /// In the caller's network namespace, which becomes the switch between the nodes.
    pub(super) fn new() -> Self {
        run("ip link add switch type bridge; ip link set switch up");
        let nodes = (1..=3).map(Node::new).collect();
        let (arrivals, arrived) = mpsc::unbounded_channel();
        let mut testbed = Self {
            nodes,
            namespaces: Vec::new(),
            pods: Vec::new(),
            containers: Vec::new(),
            arrived,
            servers: JoinSet::new(),
        };
        for number in 1..=3_u8 {
            let addresses = json!([{"type": "InternalIP", "address": format!("192.0.2.{number}")}]);
            testbed.set(&object(json!({
                "apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("n{number}")},
                "spec": {"podCIDR": format!("10.64.{number}.0/24")}, "status": {"addresses": addresses},
            })));
        }
        for (last, namespace) in (2..).zip(NAMESPACES) {
            testbed.add_namespace(namespace);
            for (number, name) in (1..).zip(PODS) {
                testbed.add_pod(namespace, name, number, last, &arrivals);
            }
        }
        testbed.follow();
        testbed
    }

    fn add_namespace(&mut self, name: &str) {
        let labels = json!({"ns": name, "kubernetes.io/metadata.name": name});
        let namespace = object(
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}),
        );
        self.set(&namespace);
        self.namespaces
            .extend(Namespace::from_object(&namespace).cloned());
    }

    /// On this node, with an address that ends with `last`.
    fn add_pod(
        &mut self,
        namespace: &str,
        name: &str,
        number: u8,
        last: u8,
        arrivals: &mpsc::UnboundedSender<(IpAddr, usize, Protocol, u16)>,
    ) {
        let address = [10, 64, number, last];
        let http = if namespace == "x" { PORTS[0] } else { PORTS[1] };
        let ports = json!([{"name": "http", "containerPort": http}, {"name": "dns", "containerPort": 81, "protocol": "UDP"}]);
        let uid = format!("{namespace}-{name}");
        let pod = object(json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": name, "namespace": namespace, "uid": uid, "labels": {"pod": name}},
            "spec": {"nodeName": format!("n{number}"), "containers": [{"name": "c", "image": "i", "ports": ports}]},
            "status": {"phase": "Running", "podIP": IpAddr::from(address)},
        }));
        let container = Container::idle();
        let interface = container.interface(&interface_of(&uid), address);
        let node = &mut self.nodes[usize::from(number) - 1];
        node.run(async |kernel| kernel.attach(&interface).await.unwrap());
        let pod = Pod::from_object(&pod).unwrap().clone();
        node.planner.add_pod(&pod, address.into());
        self.set(&pod.clone().into());
        self.serve(&container, address.into(), arrivals);
        self.pods.push(pod);
        self.containers.push(container);
    }

    /// Reports all connections that come to the next pod.
    fn serve(
        &mut self,
        container: &Container,
        address: IpAddr,
        arrivals: &mpsc::UnboundedSender<(IpAddr, usize, Protocol, u16)>,
    ) {
        let to = self.pods.len();
        for port in PORTS {
            let (tcp, udp) = container.inside(|| {
                (
                    TcpListener::bind((address, port)).unwrap(),
                    UdpSocket::bind((address, port)).unwrap(),
                )
            });
            tcp.set_nonblocking(true).unwrap();
            udp.set_nonblocking(true).unwrap();
            let tcp = tokio::net::TcpListener::from_std(tcp).unwrap();
            let udp = tokio::net::UdpSocket::from_std(udp).unwrap();
            let by_tcp = arrivals.clone();
            let by_udp = arrivals.clone();
            self.servers.spawn(async move {
                while let Ok((_, from)) = tcp.accept().await {
                    if by_tcp.send((from.ip(), to, Protocol::Tcp, port)).is_err() {
                        return;
                    }
                }
            });
            self.servers.spawn(async move {
                while let Ok((_, from)) = udp.recv_from(&mut [0]).await {
                    if by_udp.send((from.ip(), to, Protocol::Udp, port)).is_err() {
                        return;
                    }
                }
            });
        }
    }

    fn set(&mut self, object: &Object) {
        self.nodes.iter_mut().for_each(|node| node.planner.set(object));
    }

    /// Makes these the only policies.
    pub(super) fn set_policies(&mut self, old: &[NetworkPolicy], new: &[NetworkPolicy]) {
        for policy in old {
            let key: ObjectKey = policy.metadata.key();
            let nodes = self.nodes.iter_mut();
            nodes.for_each(|node| node.planner.remove(NetworkPolicy::KIND, &key));
        }
        new.iter().for_each(|policy| self.set(&policy.clone().into()));
        self.follow();
    }

    /// Brings the kernels' rules to what the planners want.
    fn follow(&mut self) {
        for node in &mut self.nodes {
            let plan = node.planner.plan();
            node.run(async |kernel| {
                kernel.change_rules(IpFamily::IPv4, plan.changes).await.unwrap();
                if let Some(peers) = plan.peers {
                    kernel.set_peers(&peers).await.unwrap();
                }
            });
        }
    }

    /// Has every pod connect to every other one, and returns the connections that come. Waits for those that are expected.
    pub(super) async fn connections(&mut self, expected: &BTreeSet<Connection>) -> BTreeSet<Connection> {
        while self.arrived.try_recv().is_ok() {}
        let mut attempts = JoinSet::new();
        let address = |pod: &Pod| pod.status.pod_ip.parse::<IpAddr>().unwrap();
        for (from, container) in self.containers.iter().enumerate() {
            let others = self.pods.iter().enumerate().filter(|(to, _)| *to != from);
            let to: Vec<SocketAddr> = others
                .flat_map(|(_, pod)| PORTS.map(|port| SocketAddr::new(address(pod), port)))
                .collect();
            let sockets = container.inside(|| {
                let udp = UdpSocket::bind("0.0.0.0:0").unwrap();
                to.iter()
                    .for_each(|to| assert_eq!(udp.send_to(b"?", to).unwrap(), 1));
                to.iter()
                    .map(|_| TcpSocket::new_v4().unwrap())
                    .collect::<Vec<_>>()
            });
            for (socket, to) in sockets.into_iter().zip(to) {
                attempts.spawn(async move { socket.connect(to).await.map(drop) });
            }
        }
        let mut seen = BTreeSet::new();
        loop {
            let is_complete = expected.is_subset(&seen);
            let wait = if is_complete { GRACE } else { TIMEOUT };
            let Ok(Some((from, to, protocol, port))) = timeout(wait, self.arrived.recv()).await else {
                // Packets that are sent again would meet the next policies.
                attempts.shutdown().await;
                return seen;
            };
            let from = self.pods.iter().position(|pod| address(pod) == from);
            seen.insert((from.expect("pods keep their addresses"), to, protocol, port));
        }
    }
}

impl Node {
    fn new(number: u8) -> Self {
        let container = Container::idle();
        let pid = container.interface("", [0; 4]).pid;
        run(&format!(
            "ip link add wire{number} type veth peer name eth0 netns {pid}; ip link set wire{number} master switch up"
        ));
        container.inside(|| {
            run(&format!(
                "ip link set lo up; ip addr add 192.0.2.{number}/24 dev eth0; ip link set eth0 up"
            ))
        });
        let settings = Settings {
            pods: block([10, 64, 0, 0], 16),
            services: block([10, 96, 0, 0], 12),
            domain: "cluster.local".to_owned(),
            direct_routes: false,
        };
        let mut node = Self {
            container,
            kernel: Kernel::new(),
            planner: Planner::new(&format!("n{number}"), settings),
        };
        let whole = node.planner.whole();
        let network = self::node(number, [192, 0, 2, number]);
        node.run(async |kernel| {
            kernel.prepare(&network).await.unwrap();
            kernel.replace_rules(IpFamily::IPv4, whole.changes).await.unwrap();
        });
        node
    }

    /// Runs this in the node's network namespace.
    fn run(&self, work: impl AsyncFnOnce(&Kernel) + Send) {
        self.container.inside(|| block_on(work(&self.kernel)));
    }
}

fn object(document: serde_json::Value) -> Object {
    Object::from_value(document).unwrap()
}
