//! Compares the kernel with what this process has set.

use std::collections::BTreeSet;

use skep_net_plan::IpFamily;
use skep_sys::Locked;

use crate::{
    Difference, Error, Notice,
    error::OperationContext,
    filter::Filter,
    links::{self, Link, addresses, routes},
    node::Node,
    settings,
    shared::Shared,
};

const DOING: &str = "compare the routes";

/// At most one difference of the node and one of its rules, as each is repaired as a whole, and one for each pod.
pub(crate) fn find(shared: &Shared) -> Result<Vec<Difference>, Error> {
    let node = shared.node()?;
    let difference = |what, notice| Difference { what, notice };
    let mut found = Vec::new();
    found.extend(of_node(shared, &node)?.map(|what| difference(what, Notice::NodeTouched)));
    found.extend(of_rules(shared, &node)?.map(|what| difference(what, Notice::RulesTouched)));
    found.extend(pods_without_route(shared, &node)?.into_iter().map(|name| {
        let what = format!("the route to the pod at {name} is missing");
        difference(what, Notice::InterfaceGone(name))
    }));
    Ok(found)
}

fn of_node(shared: &Shared, node: &Node) -> Result<Option<String>, Error> {
    if !settings::is_forwarding() {
        return Ok(Some("net.ipv4.ip_forward is off".to_owned()));
    }
    let mut socket = links::socket()?;
    let gateway = node.network.pods.address;
    if !addresses::all(&mut socket)
        .doing(DOING)?
        .contains(&(links::LOOPBACK, gateway))
    {
        return Ok(Some(format!("the address {gateway} is missing")));
    }
    let peers = shared.peers.locked();
    let there = routes::with_metric(&mut socket, node.tag.metric).doing(DOING)?;
    let there = BTreeSet::from_iter(there.iter().map(|route| (route.to, route.via)));
    let mut wanted = node
        .routes()
        .map(|route| (route.to, route.via))
        .chain(peers.routes());
    let missing = wanted.find(|route| !there.contains(route));
    Ok(missing.map(|(to, _)| format!("the route to {to} is missing")))
}

fn of_rules(shared: &Shared, node: &Node) -> Result<Option<String>, Error> {
    let ipv6 = node.network.has_ipv6_rules().then_some(IpFamily::IPv6);
    for family in [IpFamily::IPv4].into_iter().chain(ipv6) {
        if !shared.filter(family, Filter::has_all_rules)? {
            return Ok(Some(format!(
                "the nftables table {} has been changed",
                node.tag.name
            )));
        }
    }
    Ok(None)
}

/// The names of the pods' interfaces through which no route leads.
fn pods_without_route(shared: &Shared, node: &Node) -> Result<Vec<String>, Error> {
    let _alone = shared.interfaces.locked();
    let mut socket = links::socket()?;
    // Routes first: an interface that goes with its pod meanwhile is in neither list, or only in this one.
    let routes = routes::all(&mut socket).doing(DOING)?;
    let routed = BTreeSet::from_iter(routes.iter().filter_map(|route| route.device));
    let prefix = format!("{} ", node.tag.name);
    let links = Link::all(&mut socket).doing(DOING)?.into_iter();
    let lost = links.filter(|link| link.alias.starts_with(&prefix) && !routed.contains(&link.index));
    Ok(lost.map(|link| link.name).collect())
}
