//! Pods ask for names: real sockets in network namespaces of the test's own. Needs root.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod client;
mod cluster;
mod namespace;
mod upstream;

use std::{
    net::{Ipv4Addr, UdpSocket},
    time::{Duration, Instant},
};

use client::{A, AAAA, Reply, SRV, query, query_over_tcp, query_with_edns};
use cluster::{Shop, TestCluster};
use namespace::Namespace;
use skep_net_dns::{BindTarget, Error};
use upstream::Upstream;

const OK: u8 = 0;
const FAILED: u8 = 2;
const MISSING: u8 = 3;

#[test]
fn pods_find_services() {
    let cluster = TestCluster::new(Shop::Known, &[]);
    let pod = Namespace::new();
    let _serving = cluster.serve(BindTarget::Namespace(pod.fd())).unwrap();
    pod.enter(|| {
        assert_eq!(
            query("web.shop.svc.cluster.local", A),
            Reply::new(OK, &["10.96.1.2"])
        );
        // Some clients compare the question letter by letter: `query` does.
        assert_eq!(
            query("Web.SHOP.svc.cluster.local", A),
            Reply::new(OK, &["10.96.1.2"])
        );
        assert_eq!(query("web.shop.svc.cluster.local", AAAA), Reply::new(OK, &[]));
        assert_eq!(
            query("nobody.shop.svc.cluster.local", A),
            Reply::new(MISSING, &[])
        );
        assert_eq!(
            query("_http._tcp.web.shop.svc.cluster.local", SRV),
            Reply::new(OK, &["80 web.shop.svc.cluster.local", "10.96.1.2"])
        );
    });
}

#[test]
fn an_answer_too_long_for_udp_comes_over_tcp() {
    let cluster = TestCluster::new(Shop::Known, &[]);
    let pod = Namespace::new();
    let _serving = cluster.serve(BindTarget::Namespace(pod.fd())).unwrap();
    pod.enter(|| {
        let short = query("many.shop.svc.cluster.local", A);
        // A client that does not know TCP has a few addresses at least.
        assert!(short.truncated && short.records.len() > 20, "{short:?}");
        let long = query_with_edns("many.shop.svc.cluster.local", A);
        assert_eq!((long.truncated, long.records.len()), (false, 200));
        let long = query_over_tcp("many.shop.svc.cluster.local", A);
        assert_eq!((long.truncated, long.records.len()), (false, 200));
    });
}

#[test]
fn other_names_are_forwarded_to_the_first_name_server_that_answers() {
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let live = Upstream::start(|name| match name {
        "api.example.com" => vec![Ipv4Addr::new(192, 0, 2, 1)],
        "many.example.com" => (0..100).map(|last| Ipv4Addr::new(192, 0, 2, last)).collect(),
        _ => Vec::new(),
    });
    let cluster = TestCluster::new(Shop::Known, &[silent.local_addr().unwrap(), live.address]);
    let pod = Namespace::new();
    let _serving = cluster.serve(BindTarget::Namespace(pod.fd())).unwrap();
    pod.enter(|| {
        for _ in 0..2 {
            assert_eq!(query("api.example.com", A), Reply::new(OK, &["192.0.2.1"]));
        }
        assert_eq!(query_over_tcp("many.example.com", A).records.len(), 100);
        let alias = query("docs.shop.svc.cluster.local", A);
        assert_eq!(alias, Reply::new(OK, &["api.example.com", "192.0.2.1"]));
    });
    assert_eq!(live.count("api.example.com"), 1, "the answer was kept");
    let resolutions = cluster.resolutions();
    let expected = (
        "web-1".to_owned(),
        "api.example.com".to_owned(),
        vec!["192.0.2.1".to_owned()],
    );
    assert_eq!(
        resolutions
            .iter()
            .filter(|resolutions| **resolutions == expected)
            .count(),
        3,
        "{resolutions:?}"
    );
}

#[test]
fn no_name_of_the_cluster_is_denied_before_its_services_are_known() {
    let cluster = TestCluster::new(Shop::Unknown, &[]);
    let pod = Namespace::new();
    let _serving = cluster.serve(BindTarget::Namespace(pod.fd())).unwrap();
    pod.enter(|| assert_eq!(query("web.shop.svc.cluster.local", A), Reply::new(FAILED, &[])));
}

#[test]
fn pods_that_listen_on_port_53_are_answered_on_the_nodes_side() {
    let cluster = TestCluster::new(Shop::Known, &[]);
    let node = Namespace::new();
    let pod = Namespace::without_resolver();
    node.connect(&pod);
    pod.enter(|| {
        let _own = UdpSocket::bind("0.0.0.0:53").unwrap();
        let _serving = node
            .enter(|| cluster.serve(BindTarget::Interface("sktest")))
            .unwrap();
        assert_eq!(
            query("web.shop.svc.cluster.local", A),
            Reply::new(OK, &["10.96.1.2"])
        );
        assert_eq!(
            query_over_tcp("web.shop.svc.cluster.local", A),
            Reply::new(OK, &["10.96.1.2"])
        );
        // Linux refuses both in one namespace.
        let refused = cluster.serve(BindTarget::Namespace(pod.fd()));
        assert!(matches!(refused, Err(Error::Taken { .. })));
    });
}

#[test]
fn a_name_server_in_a_forwarding_loop_is_skipped() {
    let pod = std::sync::Arc::new(Namespace::new());
    let inside = pod.clone();
    // A pod that serves DNS to its node, and forwards what it does not know to the cluster.
    let circular = Upstream::forward(move |question| inside.enter(|| client::exchange(question)));
    let cluster = TestCluster::new(Shop::Known, &[circular.address]);
    let _serving = cluster.serve(BindTarget::Namespace(pod.fd())).unwrap();
    pod.enter(|| {
        let deadline = Instant::now() + Duration::from_secs(20);
        while query("example.com", A) != Reply::new(FAILED, &[]) {
            assert!(Instant::now() < deadline, "the loop is not noticed");
        }
        let before = circular.count("example.com");
        assert_eq!(query("example.com", A), Reply::new(FAILED, &[]));
        assert_eq!(circular.count("example.com"), before);
    });
}

#[test]
fn a_cluster_name_with_a_search_domain_is_not_forwarded() {
    let outside = Upstream::start(|_| vec![Ipv4Addr::new(192, 0, 2, 1)]);
    let cluster = TestCluster::new(Shop::Known, &[outside.address]);
    let pod = Namespace::new();
    let _serving = cluster.serve(BindTarget::Namespace(pod.fd())).unwrap();
    pod.enter(|| {
        for name in [
            "web.shop.svc.cluster.local.plant.example",
            "No.shop.svc.cluster.local.Plant.example",
        ] {
            assert_eq!(query(name, A), Reply::new(MISSING, &[]), "{name}");
        }
        for name in [
            "web.shop.svc.cluster.local.other.example",
            "web.svc.east.plant.example",
        ] {
            assert_eq!(query(name, A), Reply::new(OK, &["192.0.2.1"]), "{name}");
        }
    });
}

#[test]
fn a_silent_name_server_is_waited_for_once_and_used_when_it_is_back() {
    let live = Upstream::start(|_| vec![Ipv4Addr::new(192, 0, 2, 1)]).address;
    let relay = UdpSocket::bind("127.0.0.1:0").unwrap();
    let cluster = TestCluster::new(Shop::Known, &[relay.local_addr().unwrap()]);
    let pod = Namespace::new();
    let _serving = cluster.serve(BindTarget::Namespace(pod.fd())).unwrap();
    pod.enter(|| {
        assert_eq!(query("first.example.com", A), Reply::new(FAILED, &[]));
        let begin = Instant::now();
        assert_eq!(query("second.example.com", A), Reply::new(FAILED, &[]));
        assert!(begin.elapsed() < Duration::from_secs(4), "{:?}", begin.elapsed());
    });
    std::thread::spawn(move || {
        let onward = UdpSocket::bind("127.0.0.1:0").unwrap();
        let mut packet = [0; 1232];
        while let Ok((length, from)) = relay.recv_from(&mut packet) {
            onward.send_to(&packet[..length], live).unwrap();
            let length = onward.recv(&mut packet).unwrap();
            relay.send_to(&packet[..length], from).unwrap();
        }
    });
    pod.enter(|| {
        let deadline = Instant::now() + Duration::from_secs(20);
        while query("third.example.com", A) != Reply::new(OK, &["192.0.2.1"]) {
            assert!(Instant::now() < deadline, "its return is not noticed");
        }
    });
}

#[test]
fn the_resolver_passes_its_own_check_only_with_an_answer() {
    assert_eq!(TestCluster::new(Shop::Known, &[]).check(), Ok(()));
    assert_eq!(
        TestCluster::new(Shop::Unknown, &[]).check(),
        Err("SERVFAIL".to_owned())
    );
}
