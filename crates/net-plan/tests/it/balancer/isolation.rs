//! Nodes whose probes of each other fail: one that only sends, the last one running, and two without a pod network between them.

use std::net::{IpAddr, Ipv4Addr};

use super::{INTERVAL, Lan, SECOND, web};

/// Its candidates are b and a, in this order.
const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 0, 200));

/// b announces the address.
fn settled() -> Lan {
    let mut lan = Lan::new(&["a", "b"], &web("Cluster"));
    lan.run(5 * SECOND);
    assert_eq!(lan.announcers(ADDRESS), ["b"]);
    lan
}

fn run_without_probes(lan: &mut Lan, seconds: u32) {
    let all = ["a".to_owned(), "b".to_owned()].into();
    let end = lan.now + seconds * SECOND;
    while lan.now < end {
        for node in lan.nodes.values_mut() {
            node.election.set_unreachable(&all, lan.now);
        }
        lan.run(INTERVAL);
    }
}

#[test]
fn the_address_of_a_node_that_only_sends_is_taken_within_seconds_and_does_not_move_back() {
    let mut lan = settled();
    lan.deaf.insert("b".to_owned());
    run_without_probes(&mut lan, 5);
    assert!(lan.announcers(ADDRESS).contains(&"a"), "{}", lan.log);
    run_without_probes(&mut lan, 30);
    assert!(!lan.log.contains("a stops"), "{}", lan.log);
    lan.deaf.clear();
    run_without_probes(&mut lan, 2);
    assert_eq!(lan.announcers(ADDRESS), ["a"], "{}", lan.log);
}

#[test]
fn the_last_node_keeps_the_address_also_when_the_other_returns() {
    let mut lan = settled();
    lan.kill("b");
    run_without_probes(&mut lan, 30);
    assert_eq!(lan.announcers(ADDRESS), ["a"]);
    lan.start("b");
    run_without_probes(&mut lan, 30);
    assert_eq!(lan.announcers(ADDRESS), ["a"]);
}

#[test]
fn an_address_stays_where_it_is_if_only_the_probes_fail() {
    let mut lan = settled();
    let before = lan.log.clone();
    run_without_probes(&mut lan, 60);
    assert_eq!(lan.log, before);
}
