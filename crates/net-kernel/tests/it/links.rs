//! Pods, connected by the real kernel.

use std::{
    io::{Read, Write},
    net::{IpAddr, SocketAddr, TcpListener, TcpStream},
    thread,
    time::{Duration, Instant},
};

use expect_test::expect;
use skep_net_kernel::{Dataplane, Error, Kernel, Namespace, NodeNetwork, Notice};
use skep_net_plan::links::{Peer, Transport};
use tokio::task::JoinSet;

use crate::support::{Container, block, block_on, isolated, node, run};

const NODE: [u8; 4] = [127, 0, 0, 1];

/// Sends bytes over one connection, and returns the address that the server saw.
fn talk(server: &Container, client: impl FnOnce(SocketAddr) -> TcpStream, address: [u8; 4]) -> IpAddr {
    const BYTES: usize = 100_000;
    let listener = server.inside(|| TcpListener::bind((IpAddr::from(address), 0)).unwrap());
    let to = listener.local_addr().unwrap();
    let reader = thread::spawn(move || {
        let (mut connection, from) = listener.accept().unwrap();
        let mut bytes = Vec::new();
        connection.read_to_end(&mut bytes).unwrap();
        assert_eq!(bytes.len(), BYTES);
        from.ip()
    });
    client(to).write_all(&[7; BYTES]).unwrap();
    reader.join().unwrap()
}

#[test]
fn a_command_starts_once_its_pod_is_connected() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, NODE)).await.unwrap();
        let mut container =
            Container::start("ip -br -4 addr; ip route; ip neigh; ip link show eth0 | grep -o 'mtu [0-9]*'");
        kernel
            .attach(&container.interface("sk1", [10, 64, 1, 2]))
            .await
            .unwrap();
        expect![[r#"
            lo               UNKNOWN        127.0.0.1/8
            eth0@if2         UP             10.64.1.2/32
            default via 169.254.1.1 dev eth0 proto 73 onlink
            169.254.1.1 dev eth0 lladdr 06:73:00:00:00:01 PERMANENT
            mtu 1450
        "#]]
        .assert_eq(&container.output());
    });
}

#[test]
fn pods_that_start_together_are_all_connected() {
    const PODS: u8 = 30;
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, NODE)).await.unwrap();
        let mut containers: Vec<Container> = (0..PODS)
            .map(|_| Container::start("ip route get 192.0.2.1"))
            .collect();
        let start = Instant::now();
        let mut attached = JoinSet::new();
        for (number, container) in (2..).zip(&containers) {
            let interface = container.interface(&format!("sk{number}"), [10, 64, 1, number]);
            let kernel = kernel.clone();
            attached.spawn(async move { kernel.attach(&interface).await });
        }
        attached.join_all().await.into_iter().for_each(Result::unwrap);
        println!("{PODS} pods: {:?}", start.elapsed());
        for container in &mut containers {
            assert!(
                container
                    .output()
                    .starts_with("192.0.2.1 via 169.254.1.1 dev eth0")
            );
        }
    });
}

#[test]
fn pods_of_a_node_reach_each_other_and_the_node() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, NODE)).await.unwrap();
        let a = Container::idle();
        let b = Container::idle();
        kernel.attach(&a.interface("ska", [10, 64, 1, 2])).await.unwrap();
        kernel.attach(&b.interface("skb", [10, 64, 1, 3])).await.unwrap();
        let from_pod = |to| a.inside(|| TcpStream::connect(to).unwrap());
        assert_eq!(talk(&b, from_pod, [10, 64, 1, 3]), IpAddr::from([10, 64, 1, 2]));
        let from_node = |to| TcpStream::connect(to).unwrap();
        assert_eq!(talk(&b, from_node, [10, 64, 1, 3]), IpAddr::from([10, 64, 1, 0]));
        let missing = a.inside(|| TcpStream::connect("10.64.1.9:80")).unwrap_err();
        assert_eq!(missing.raw_os_error(), Some(libc::EHOSTUNREACH), "{missing}");
    });
}

#[test]
fn a_restarted_container_is_connected_again() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, NODE)).await.unwrap();
        let first = Container::idle();
        let interface = first.interface("sk1", [10, 64, 1, 2]);
        kernel.attach(&interface).await.unwrap();
        kernel.attach(&interface).await.unwrap();
        // The namespace outlives its process, as it does while the kernel clears up.
        let left = Namespace::of_process(interface.pid).unwrap();
        drop(first);
        assert!(matches!(kernel.attach(&interface).await, Err(Error::Gone(_))));

        let second = Container::idle();
        let interface = second.interface("sk1", [10, 64, 1, 2]);
        kernel.attach(&interface).await.unwrap();
        drop(left);
        talk(&second, |to| TcpStream::connect(to).unwrap(), [10, 64, 1, 2]);
    });
}

#[test]
fn the_next_agent_finds_the_interfaces_and_removes_them() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, NODE)).await.unwrap();
        let before = run("ip -o link; ip route show table all; ip -o addr");
        let container = Container::idle();
        kernel
            .attach(&container.interface("sk1", [10, 64, 1, 2]))
            .await
            .unwrap();

        let next = Kernel::new();
        assert!(matches!(next.interfaces().await, Err(Error::Unprepared)));
        next.prepare(&node(1, NODE)).await.unwrap();
        assert_eq!(
            next.interfaces().await.unwrap(),
            [("sk1".to_owned(), [10, 64, 1, 2].into())]
        );
        next.detach("sk1").await.unwrap();
        next.detach("sk1").await.unwrap();
        assert_eq!(run("ip -o link; ip route show table all; ip -o addr"), before);
    });
}

#[test]
fn nothing_is_left_of_an_owner_that_goes() {
    isolated(async {
        let before = run("ip -o link; ip route show table all; ip -o addr");
        let kernel = Kernel::new();
        let mut network = node(1, NODE);
        network.resolver = Some([10, 96, 0, 10].into());
        kernel.prepare(&network).await.unwrap();
        let container = Container::idle();
        kernel
            .attach(&container.interface("sk1", [10, 64, 1, 2]))
            .await
            .unwrap();
        kernel.tear_down("another/owner").await.unwrap();
        assert_eq!(run("ip -o link show sk1").lines().count(), 1);
        // As `skep reset` does it.
        Kernel::new().tear_down("test/node-1").await.unwrap();
        assert_eq!(run("ip -o link; ip route show table all; ip -o addr"), before);
    });
}

#[test]
fn pods_of_two_nodes_reach_each_other_through_vxlan() {
    isolated(async {
        let other = Container::idle();
        let pid = other.interface("", [0; 4]).pid;
        run(&format!(
            "ip link add uplink type veth peer name uplink netns {pid}"
        ));
        run("ip addr add 192.0.2.1/24 dev uplink; ip link set uplink up");
        other.inside(|| run("ip addr add 192.0.2.2/24 dev uplink; ip link set uplink up; ip link set lo up"));
        let peer = |number: u8, last: u8| Peer {
            pods: block([10, 64, number, 0], 24),
            node: [192, 0, 2, last].into(),
            transport: Transport::Vxlan([0x02, 0x73, 10, 64, number, 0]),
        };
        let a = Container::idle();
        let b = Container::idle();

        let kernel = Kernel::new();
        kernel.prepare(&node(1, [192, 0, 2, 1])).await.unwrap();
        kernel.attach(&a.interface("ska", [10, 64, 1, 2])).await.unwrap();
        kernel
            .set_peers(&[peer(1, 1), peer(2, 2), peer(3, 3)])
            .await
            .unwrap();
        let connect = || async {
            let kernel = Kernel::new();
            kernel.prepare(&node(2, [192, 0, 2, 2])).await.unwrap();
            kernel.attach(&b.interface("skb", [10, 64, 2, 2])).await.unwrap();
            kernel.set_peers(&[peer(1, 1)]).await.unwrap();
        };
        other.inside(|| block_on(connect()));

        let from_pod = |to| a.inside(|| TcpStream::connect(to).unwrap());
        assert_eq!(talk(&b, from_pod, [10, 64, 2, 2]), IpAddr::from([10, 64, 1, 2]));
        let from_node = |to| TcpStream::connect(to).unwrap();
        assert_eq!(talk(&b, from_node, [10, 64, 2, 2]), IpAddr::from([10, 64, 1, 0]));

        // The machine may have a node of another cluster.
        let foreign = NodeNetwork {
            owner: "another/node".to_owned(),
            ..node(4, [192, 0, 2, 1])
        };
        let another = Kernel::new();
        another.prepare(&foreign).await.unwrap();
        another.set_peers(&[peer(5, 2)]).await.unwrap();
        another.tear_down(&foreign.owner).await.unwrap();

        let device = run("ip -o link show type vxlan | cut -d: -f2");
        let device = device.trim();
        let details = run(&format!("ip -d link show {device}; ethtool -k {device}"));
        assert!(details.contains("nolearning"), "{details}");
        assert!(details.contains("tx-checksum-ip-generic: off"), "{details}");

        // The next agent forgets a node that is no more, and knows the others.
        let next = Kernel::new();
        next.prepare(&node(1, [192, 0, 2, 1])).await.unwrap();
        next.set_peers(&[peer(2, 2)]).await.unwrap();
        assert_eq!(run("ip route show proto 73 | grep -c 'via 10.64'"), "1\n");
        next.set_peers(&[]).await.unwrap();
        assert_eq!(run(&format!("bridge fdb show dev {device}")), "");
    });
}

#[test]
fn the_vxlan_device_and_running_pods_follow_the_mtu_of_the_uplink() {
    isolated(async {
        run(
            "ip link add uplink type veth peer name switch; ip addr add 192.0.2.1/24 dev uplink; ip link set uplink up",
        );
        let kernel = Kernel::new();
        let network = node(1, [192, 0, 2, 1]);
        let peers = [Peer {
            pods: block([10, 64, 2, 0], 24),
            node: [192, 0, 2, 2].into(),
            transport: Transport::Vxlan([0x02, 0x73, 10, 64, 2, 0]),
        }];
        kernel.prepare(&network).await.unwrap();
        kernel.set_peers(&peers).await.unwrap();
        let container = Container::idle();
        let pod = container.interface("sk1", [10, 64, 1, 2]);
        kernel.attach(&pod).await.unwrap();
        let mut notices = kernel.notices().await.unwrap();
        run("ip link set uplink mtu 1400");
        let notice = tokio::time::timeout(Duration::from_secs(30), notices.recv()).await;
        assert_eq!(notice, Ok(Some(Notice::NodeTouched)));
        kernel.prepare(&network).await.unwrap();
        kernel.set_peers(&peers).await.unwrap();
        assert!(run("ip link show type vxlan").contains("mtu 1350"));
        kernel.fit(&pod).await.unwrap();
        assert!(run("ip link show sk1").contains("mtu 1350"));
        assert!(container.inside(|| run("ip link show eth0")).contains("mtu 1350"));
    });
}

#[test]
fn conntrack_timeouts_are_raised_and_never_lowered() {
    isolated(async {
        let timeouts = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout";
        let read = || {
            run(&format!(
                "cat {timeouts}_close_wait {timeouts}_established | xargs"
            ))
        };
        Kernel::new().prepare(&node(1, NODE)).await.unwrap();
        assert_eq!(read().trim(), "3600 432000");
        run(&format!(
            "echo 7200 >{timeouts}_close_wait; echo 600 >{timeouts}_established"
        ));
        Kernel::new().prepare(&node(1, NODE)).await.unwrap();
        assert_eq!(read().trim(), "7200 86400");
    });
}
