//! Addresses that are announced and that no interface has.

use std::net::{IpAddr, UdpSocket};

use skep_net_kernel::arp::{Arp, Ethernet, Operation, Packet, gateways};
use skep_net_plan::IpFamily;

use crate::support::{Container, isolated, run};

#[test]
fn another_machine_finds_an_address_that_is_announced() {
    finds("192.168.0.200".parse().unwrap());
}

#[test]
fn another_machine_finds_one_of_ipv6() {
    finds("fd00::200".parse().unwrap());
}

fn finds(address: IpAddr) {
    isolated(async {
        let other = Container::idle();
        run(&format!(
            "ip link add eth0 type veth peer name eth0 netns {}",
            other.pid()
        ));
        run("ip link set eth0 address 02:00:00:00:00:0a up && ip addr add 192.168.0.1/24 dev eth0");
        run("ip route add default via 192.168.0.9");
        other.inside(|| run("ip link set eth0 up && ip addr add 192.168.0.9/24 dev eth0"));
        assert_eq!(gateways().next(), Some([192, 168, 0, 9].into()));

        run("ip addr add fd00::1/64 dev eth0 nodad");
        other.inside(|| run("ip addr add fd00::9/64 dev eth0 nodad"));

        let ethernet = Ethernet::find(address, [192, 168, 0, 1].into()).unwrap().unwrap();
        assert_eq!(ethernet.mac, [2, 0, 0, 0, 0, 10]);
        let mut arp = Arp::open(ethernet, IpFamily::of(address)).unwrap();
        arp.listen_for([address].into_iter()).unwrap();
        let received = ethernet.received().unwrap();
        let neighbour = || other.inside(|| run(&format!("ip neigh show {address}")));

        other.inside(|| {
            let client = UdpSocket::bind("[::]:0").unwrap();
            client.send_to(b"anybody?", (address, 9)).unwrap();
        });
        let request = loop {
            let packet = arp.next().await.unwrap();
            if packet.to == address {
                break packet;
            }
        };
        assert_eq!(request.operation, Operation::Request);
        arp.send(&request.answer(ethernet.mac));
        assert!(ethernet.received().unwrap() > received);
        while !neighbour().contains("02:00:00:00:00:0a") {
            tokio::task::yield_now().await;
        }

        let moved = [2, 0, 0, 0, 0, 0xb];
        for packet in Packet::gratuitous(moved, address) {
            arp.send(&packet);
        }
        while !neighbour().contains("02:00:00:00:00:0b") {
            tokio::task::yield_now().await;
        }
    });
}
