//! Changes of other programs, found by a comparison and without notices.

use std::time::Duration;

use skep_net_kernel::{Dataplane, Interface, Kernel, NodeNetwork, Notice};
use skep_net_plan::{
    IpFamily,
    links::{Peer, Transport},
    rules::{Change, Rule, Step, Verdict},
};
use tokio::time::timeout;

use crate::support::{Container, block, isolated, node, run};

const UPLINK: &str = "ip link add uplink type veth peer name switch; ip addr add 192.0.2.1/24 dev uplink; \
                      ip link set uplink up; ip link set switch up";
const LOSE_ADDRESS: &str = "ip addr del 192.0.2.1/24 dev uplink; ip addr add 192.0.2.1/24 dev uplink";

fn rules(count: usize) -> Change {
    Change::SetRules(
        "one".into(),
        vec![Rule(vec![Step::Verdict(Verdict::Accept)]); count],
    )
}

/// Sets everything, as the agent does for a repair.
async fn set(kernel: &Kernel, pod: &Interface) {
    let peer = |number: u8, transport| Peer {
        pods: block([10, 64, number, 0], 24),
        node: [192, 0, 2, number].into(),
        transport,
    };
    let peers = [
        peer(2, Transport::Direct),
        peer(3, Transport::Vxlan([0x02, 0x73, 10, 64, 3, 0])),
    ];
    kernel.prepare(&node(1, [192, 0, 2, 1])).await.unwrap();
    let all = vec![Change::AddChain("one".into(), None), rules(1)];
    kernel.replace_rules(IpFamily::IPv4, all).await.unwrap();
    kernel.change_rules(IpFamily::IPv4, vec![rules(3)]).await.unwrap();
    kernel.set_peers(&peers).await.unwrap();
    kernel.attach(pod).await.unwrap();
}

async fn found(kernel: &Kernel) -> String {
    let differences = kernel.differences().await.unwrap();
    Vec::from_iter(differences.into_iter().map(|one| one.what)).join("; ")
}

#[test]
fn each_difference_is_found_and_gone_after_the_repair() {
    isolated(async {
        run(UPLINK);
        let kernel = Kernel::new();
        let container = Container::idle();
        let pod = container.interface("sk1", [10, 64, 1, 2]);
        set(&kernel, &pod).await;
        let tag = run("ip -o link show type vxlan | cut -d: -f2");
        let tag = tag.trim();
        let table = format!("the nftables table {tag} has been changed");
        for (command, expected) in [
            ("nft add table ip other", ""),
            (LOSE_ADDRESS, "the route to 10.64.2.0/24 is missing"),
            ("ip link set $TAG down", "the route to 10.64.3.0/24 is missing"),
            (
                "ip route flush table default",
                "the route to 10.96.0.0/12 is missing",
            ),
            (
                "ip addr del 10.64.1.0/32 dev lo",
                "the address 10.64.1.0 is missing",
            ),
            ("ip link set sk1 down", "the route to the pod at sk1 is missing"),
            (
                "echo 0 >/proc/sys/net/ipv4/ip_forward",
                "net.ipv4.ip_forward is off",
            ),
            ("nft flush table ip $TAG", &table),
            ("nft flush ruleset", &table),
        ] {
            run(&format!("TAG={tag}; {command}"));
            assert_eq!(found(&kernel).await, expected, "{command}");
            set(&kernel, &pod).await;
            assert_eq!(found(&kernel).await, "", "repaired after {command}");
        }
    });
}

#[test]
fn the_return_of_the_nodes_address_is_noticed() {
    isolated(async {
        run(UPLINK);
        let kernel = Kernel::new();
        let network = NodeNetwork {
            vxlan: false,
            ..node(1, [192, 0, 2, 1])
        };
        kernel.prepare(&network).await.unwrap();
        let mut notices = kernel.notices().await.unwrap();
        run(LOSE_ADDRESS);
        let notice = timeout(Duration::from_secs(30), notices.recv()).await;
        assert_eq!(notice, Ok(Some(Notice::NodeTouched)));
    });
}
