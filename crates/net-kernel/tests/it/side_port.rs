//! The resolver's address and port in a pod.

use std::{
    net::{IpAddr, TcpListener, TcpStream, UdpSocket},
    time::Duration,
};

use skep_net_kernel::{Dataplane, Kernel, Namespace};
use skep_net_plan::{IpFamily, names::side_port};

use crate::support::{Container, isolated, node, run};

/// Sends a query to port 53, which `server` has to receive, and its answer back.
fn exchange(server: &UdpSocket, address: IpAddr) {
    let client = UdpSocket::bind("0.0.0.0:0").unwrap();
    for socket in [server, &client] {
        socket.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
    }
    client.connect((address, 53)).unwrap();
    client.send(b"query").unwrap();
    let (_, from) = server.recv_from(&mut [0; 8]).unwrap();
    server.send_to(b"answer", from).unwrap();
    assert_eq!(client.recv(&mut [0; 8]).unwrap(), 6);
}

#[test]
fn the_pod_and_the_resolver_both_answer_at_port_53() {
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        let container = Container::start("exec sleep 600");
        let interface = container.interface("sk1", [10, 64, 1, 2]);
        kernel.attach(&interface).await.unwrap();
        let address = interface.resolver.unwrap();
        let namespace = Namespace::of_process(interface.pid).unwrap();
        let rules = namespace
            .own_rules(IpFamily::IPv4, "dns", &side_port::rules(address))
            .unwrap();
        container.inside(|| {
            let resolver = UdpSocket::bind((address, side_port::PORT)).unwrap();
            let own = UdpSocket::bind("0.0.0.0:53").unwrap();
            let _listener = TcpListener::bind((address, side_port::PORT)).unwrap();
            run("nft flush ruleset");
            exchange(&resolver, address);
            exchange(&own, interface.address);
            TcpStream::connect((address, 53)).unwrap();
            drop(rules);
            assert!(TcpStream::connect((address, 53)).is_err());
        });
    });
}
