//! The routes to the pods of other nodes.

use std::net::IpAddr;

use skep_api::{Cidr, IpFamily, Node, NodeAddressType, ObjectKey};

use crate::{
    facts::Facts,
    links::{Peer, Transport, vxlan_mac},
    settings::Settings,
};

/// All other nodes with a pod CIDR, each with its route in plain text. Nodes on the same machine need no route, and no tunnel leads
/// to one whose address is of the other family.
pub(super) fn all<'a>(facts: &'a Facts, node: &str, settings: &Settings) -> Vec<(&'a Node, Peer)> {
    let own = facts.get::<Node>(&ObjectKey::cluster(node)).and_then(address);
    let others = facts.list::<Node>(None).map(|(_, other)| other);
    let others = others.filter(|other| other.metadata.name != node && address(other) != own);
    others
        .filter_map(|other| Some((other, peer(other, settings)?)))
        .filter(|(_, peer)| own.is_none_or(|own| own.is_ipv4() == peer.node.is_ipv4()))
        .collect()
}

fn peer(node: &Node, settings: &Settings) -> Option<Peer> {
    let pods = Cidr::parse_lenient(&node.spec.pod_cidr)?;
    let node = address(node)?;
    let transport = plain_transport(settings, IpFamily::IPv4, node, pods)?;
    Some(Peer {
        pods,
        node,
        transport,
    })
}

/// The transport of one family to a node with this address and IPv4 block. Direct routes exist only for the family of the address.
pub(super) fn plain_transport(
    settings: &Settings,
    family: IpFamily,
    node: IpAddr,
    pods: Cidr,
) -> Option<Transport> {
    if settings.direct_routes && family.has(node) {
        Some(Transport::Direct)
    } else {
        vxlan_mac(pods).map(Transport::Vxlan)
    }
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
