//! The routes to the pods of other nodes.

use std::net::IpAddr;

use skep_api::{Cidr, Node, NodeAddressType, ObjectKey};

use crate::{
    facts::Facts,
    links::{Peer, Way, vxlan_mac},
    settings::Settings,
};

/// All other nodes with a pod CIDR, each with its route in plain text. Nodes on the same machine need no route.
pub(super) fn all<'a>(facts: &'a Facts, node: &str, settings: &Settings) -> Vec<(&'a Node, Peer)> {
    let own = facts.get::<Node>(&ObjectKey::cluster(node)).and_then(address);
    let others = facts.list::<Node>(None).map(|(_, other)| other);
    let others = others.filter(|other| other.metadata.name != node && address(other) != own);
    others
        .filter_map(|other| Some((other, peer(other, settings)?)))
        .collect()
}

fn peer(node: &Node, settings: &Settings) -> Option<Peer> {
    let pods = Cidr::parse_lenient(&node.spec.pod_cidr)?;
    let way = if settings.direct_routes {
        Way::Direct
    } else {
        Way::Vxlan(vxlan_mac(pods)?)
    };
    Some(Peer {
        pods,
        node: address(node)?,
        way,
    })
}

/// The node's internal IP.
pub(crate) fn address(node: &Node) -> Option<IpAddr> {
    let mut addresses = node.status.addresses.iter();
    let internal = addresses.find(|address| address.r#type == NodeAddressType::InternalIP)?;
    internal.address.parse().ok()
}

/// The address with which processes of a node connect to pods: the first one of its pods' range.
pub(crate) fn gateway(node: &Node) -> Option<IpAddr> {
    let pods = Cidr::parse_lenient(&node.spec.pod_cidr)?;
    Some(pods.address)
}
