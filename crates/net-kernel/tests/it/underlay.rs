//! The permitted senders of VXLAN packets: real packets, against the planner's rules.

use std::{
    net::{IpAddr, UdpSocket},
    time::Duration,
};

use serde_json::{Value, json};
use skep_api::{Object, Pod, Resource};
use skep_net_kernel::{Dataplane, Kernel};
use skep_net_plan::{IpFamily, Planner, links::interface_of, settings::Settings};

use crate::support::{Container, block, block_on, isolated, node, run};

const TIMEOUT: Duration = Duration::from_secs(20);
const PORT: u16 = 9000;

/// Nodes 1 and 2 at 192.0.2.N with a pod at 10.64.N.2 each, and a machine outside the cluster at 192.0.2.9.
struct Testbed {
    nodes: [Machine; 2],
    foreign: Container,
    /// In the pod of node 1.
    receiver: UdpSocket,
}

struct Machine {
    host: Container,
    pod: Container,
    kernel: Kernel,
    planner: Planner,
}

impl Testbed {
    fn new() -> Self {
        run("ip link add switch type bridge; ip link set switch up");
        let nodes = [1, 2].map(Machine::new);
        let receiver = nodes[0]
            .pod
            .inside(|| UdpSocket::bind(("0.0.0.0", PORT)).unwrap());
        receiver.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut testbed = Self {
            nodes,
            foreign: plugged(9),
            receiver,
        };
        for number in [1, 2] {
            testbed.set_node(number, &json!({"skep.io/tunnels": "{}"}));
        }
        testbed
    }

    fn set_node(&mut self, number: u8, annotations: &Value) {
        let node = Object::from_value(json!({
            "apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("n{number}"), "annotations": annotations},
            "spec": {"podCIDR": format!("10.64.{number}.0/24")},
            "status": {"addresses": [{"type": "InternalIP", "address": format!("192.0.2.{number}")}]},
        }));
        let node = node.unwrap();
        for machine in &mut self.nodes {
            machine.planner.set(&node);
            machine.follow();
        }
    }

    /// True if a VXLAN packet that `sender` makes up arrives in the pod of node 1.
    fn injects(&self, sender: &Container, to: &str) -> bool {
        send(sender, (to, 8472), &vxlan(node(1, [0; 4]).underlay().vxlan_id));
        // Once a later packet on the same path has arrived, the node has decided on the first.
        let host = &self.nodes[0].host;
        let marker = host.inside(|| UdpSocket::bind(("0.0.0.0", PORT)).unwrap());
        marker.set_read_timeout(Some(TIMEOUT)).unwrap();
        send(sender, (to, PORT), b"behind it");
        marker.recv(&mut [0]).unwrap();
        self.arrivals().contains(&"forged".to_owned())
    }

    /// The packets that the pod of node 1 receives, up to a packet that the pod of node 2 sends now.
    fn arrivals(&self) -> Vec<String> {
        send(&self.nodes[1].pod, ("10.64.1.2", PORT), b"last");
        let next = || {
            let mut buffer = [0; 16];
            let length = self.receiver.recv(&mut buffer).unwrap();
            Some(String::from_utf8_lossy(&buffer[..length]).into_owned()).filter(|text| text != "last")
        };
        std::iter::from_fn(next).collect()
    }
}

impl Machine {
    fn new(number: u8) -> Self {
        let settings = Settings {
            pods: block([10, 64, 0, 0], 16),
            services: block([10, 96, 0, 0], 12),
            domain: "cluster.local".to_owned(),
            direct_routes: false,
        };
        let host = plugged(number);
        let pod = Container::idle();
        let kernel = Kernel::new();
        let network = node(number, [192, 0, 2, number]);
        let address = [10, 64, number, 2];
        let mut planner = Planner::new(&format!("n{number}"), settings);
        planner.set_underlay(network.underlay());
        let object = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "uid": "p"}});
        let object = Object::from_value(object).unwrap();
        planner.add_pod(Pod::from_object(&object).unwrap(), IpAddr::from(address));
        let rules = planner.whole().changes;
        let interface = pod.interface(&interface_of("p"), address);
        host.inside(|| {
            block_on(async {
                kernel.prepare(&network).await.unwrap();
                kernel.replace_rules(IpFamily::IPv4, rules).await.unwrap();
                kernel.attach(&interface).await.unwrap();
            });
        });
        Self {
            host,
            pod,
            kernel,
            planner,
        }
    }

    fn follow(&mut self) {
        let plan = self.planner.plan();
        let kernel = &self.kernel;
        self.host.inside(|| {
            block_on(async {
                kernel.change_rules(IpFamily::IPv4, plan.changes).await.unwrap();
                if let Some(peers) = plan.peers {
                    kernel.set_peers(&peers).await.unwrap();
                }
            });
        });
    }
}

/// A machine on the switch, at 192.0.2.N.
fn plugged(number: u8) -> Container {
    let machine = Container::idle();
    let pid = machine.pid();
    run(&format!(
        "ip link add wire{number} type veth peer name eth0 netns {pid}; ip link set wire{number} master switch up"
    ));
    let setup = format!("ip link set lo up; ip addr add 192.0.2.{number}/24 dev eth0; ip link set eth0 up");
    machine.inside(|| run(&setup));
    machine
}

fn send(from: &Container, to: (&str, u16), bytes: &[u8]) {
    from.inside(|| UdpSocket::bind("0.0.0.0:0").unwrap().send_to(bytes, to).unwrap());
}

/// A VXLAN packet with the datagram `forged`, from the pod of node 2 to that of node 1.
fn vxlan(id: u32) -> Vec<u8> {
    let header = [[8, 0, 0, 0], (id << 8).to_be_bytes()].concat();
    let ethernet = [2, 0x73, 10, 64, 1, 0, 2, 0x73, 10, 64, 2, 0, 8, 0];
    // With its checksum.
    let ip = [
        0x45, 0, 0, 34, 0, 0, 0, 0, 64, 17, 0x63, 0x48, 10, 64, 2, 2, 10, 64, 1, 2,
    ];
    let udp = [PORT, PORT, 14, 0].map(u16::to_be_bytes).concat();
    [&header[..], &ethernet, &ip, &udp, b"forged"].concat()
}

#[test]
fn only_nodes_send_vxlan_to_a_node() {
    isolated(async {
        let testbed = Testbed::new();
        assert!(testbed.injects(&testbed.nodes[1].host, "192.0.2.1"));
        assert!(!testbed.injects(&testbed.foreign, "192.0.2.1"));
        for pod in testbed.nodes.iter().map(|node| &node.pod) {
            assert!(!testbed.injects(pod, "192.0.2.1"));
            assert!(!testbed.injects(pod, "10.64.1.0"));
        }
    });
}

#[test]
fn any_machine_but_no_pod_sends_vxlan_while_an_agent_is_of_an_earlier_release() {
    isolated(async {
        let mut testbed = Testbed::new();
        testbed.set_node(2, &json!({}));
        assert!(testbed.injects(&testbed.foreign, "192.0.2.1"));
        assert!(!testbed.injects(&testbed.nodes[1].pod, "192.0.2.1"));
        testbed.set_node(2, &json!({"skep.io/tunnels": "{}"}));
        assert!(!testbed.injects(&testbed.foreign, "192.0.2.1"));
    });
}

#[test]
fn vxlan_is_accepted_from_the_public_address_of_a_node() {
    isolated(async {
        let mut testbed = Testbed::new();
        testbed.set_node(
            2,
            &json!({"skep.io/tunnels": "{}", "skep.io/public-address": "192.0.2.9"}),
        );
        assert!(testbed.injects(&testbed.foreign, "192.0.2.1"));
    });
}

#[test]
fn other_networks_at_the_port_of_vxlan_are_left_alone() {
    isolated(async {
        let testbed = Testbed::new();
        testbed.nodes[0].host.inside(|| {
            run("ip link add flannel.1 address 02:73:0a:40:01:00 type vxlan id 1 dstport 8472; ip link set flannel.1 up");
            run("echo 2 >/proc/sys/net/ipv4/conf/flannel.1/rp_filter; ip addr add 198.51.100.1/32 dev flannel.1");
        });
        send(&testbed.foreign, ("192.0.2.1", 8472), &vxlan(1));
        assert_eq!(testbed.receiver.recv(&mut [0; 16]).unwrap(), "forged".len());
    });
}

#[test]
fn a_node_with_several_addresses_sends_from_its_own() {
    isolated(async {
        let mut testbed = Testbed::new();
        let second = &mut testbed.nodes[1];
        // As an earlier release has left it, with traffic that has cached the other address.
        second.host.inside(|| {
            run("ip addr add 192.0.2.22/24 dev eth0; ip route add 192.0.2.1 dev eth0 src 192.0.2.22");
            run("ip link set $(ip -o link show type vxlan | cut -d: -f2) type vxlan local 0.0.0.0");
        });
        send(&second.pod, ("10.64.1.2", PORT), b"refused");
        let kernel = Kernel::new();
        let peers = second.planner.whole().peers.unwrap();
        second.host.inside(|| {
            block_on(async {
                kernel.prepare(&node(2, [192, 0, 2, 2])).await.unwrap();
                kernel.set_peers(&peers).await.unwrap();
            });
        });
        assert_eq!(testbed.arrivals(), [""; 0]);
    });
}
