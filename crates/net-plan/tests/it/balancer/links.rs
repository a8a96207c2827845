//! Pools of a network that only some nodes are connected to.

use std::net::{IpAddr, Ipv4Addr};

use skep_net_plan::balancer::Eligibility;

use super::{Lan, SECOND, web};

/// Its candidates are b, a and c, in this order.
const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 0, 200));

/// The announcers once these nodes have been off-link for a while.
fn with_off_link<'a>(lan: &'a mut Lan, names: &[&str]) -> Vec<&'a str> {
    for (name, node) in &mut lan.nodes {
        let address = names.contains(&name.as_str()).then_some(ADDRESS);
        node.election.set_off_link(&address.into_iter().collect());
    }
    lan.run(3 * SECOND);
    lan.announcers(ADDRESS)
}

#[test]
fn an_address_goes_to_a_node_on_its_network_even_without_a_server() {
    let mut lan = Lan::new(&["a", "b", "c"], &web("Cluster"));
    assert_eq!(with_off_link(&mut lan, &["b"]), ["a"]);
    assert_eq!(with_off_link(&mut lan, &["a", "b"]), ["c"]);
    lan.set_eligibility("c", Eligibility::Stale);
    lan.run(15 * SECOND);
    assert_eq!(lan.announcers(ADDRESS), ["c"]);
    assert_eq!(lan.log.matches("announces").count(), 2, "{}", lan.log);
}

#[test]
fn a_routed_address_is_announced_by_a_node_that_has_a_server() {
    let mut lan = Lan::new(&["a", "b"], &web("Cluster"));
    assert_eq!(with_off_link(&mut lan, &["a", "b"]), ["b"]);
    lan.set_eligibility("b", Eligibility::Stale);
    lan.run(15 * SECOND);
    assert_eq!(lan.announcers(ADDRESS), ["a"]);
}

#[test]
fn nodes_of_two_releases_settle_on_one() {
    for (earlier, later) in [("a", "b"), ("b", "a")] {
        let mut lan = Lan::new(&["a", "b"], &web("Cluster"));
        lan.earlier.insert(earlier.to_owned());
        lan.cut.insert(later.to_owned());
        assert_eq!(with_off_link(&mut lan, &[later]), ["a", "b"]);
        lan.cut.clear();
        assert_eq!(with_off_link(&mut lan, &[later]).len(), 1);
        let settled = lan.log.clone();
        lan.run(30 * SECOND);
        assert_eq!(lan.log, settled);
    }
}
