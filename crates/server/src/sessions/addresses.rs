//! Detects nodes that report the same address.

use skep_api::{Ipv6Prefix, Node, NodeAddressType, NodeStatus};
use skep_controllers::EventNote;
use skep_state::State;

/// The most other nodes that get an event for one report.
const OTHERS_MAX: usize = 3;

/// The node's address of this type.
pub(super) fn address(node: &Node, wanted: NodeAddressType) -> Option<&str> {
    let mut addresses = node.status.addresses.iter();
    Some(&addresses.find(|address| address.r#type == wanted)?.address)
}

/// Events for a node and for others with its internal IP.
pub(super) fn duplicates(state: &State, node: &Node) -> Vec<EventNote> {
    let Some(own) = address(node, NodeAddressType::InternalIP) else {
        return Vec::new();
    };
    let others = state.list::<Node>(None).filter(|other| {
        other.metadata.name != node.metadata.name && address(other, NodeAddressType::InternalIP) == Some(own)
    });
    let node = &Node {
        metadata: state
            .get::<Node>(&node.metadata.key())
            .unwrap_or(node)
            .metadata
            .clone(),
        ..node.clone()
    };
    let pairs = others
        .take(OTHERS_MAX)
        .flat_map(|other| [(node, other), (other, node)]);
    pairs.map(|(node, other)| note(node, other, own)).collect()
}

/// Several agents may share a machine; their pods reach each other.
fn note(node: &Node, other: &Node, shared: &str) -> EventNote {
    let message = format!("node {} has the address {shared} too", other.metadata.name);
    if node.status.node_info.boot_id == other.status.node_info.boot_id
        && address(node, NodeAddressType::Hostname) == address(other, NodeAddressType::Hostname)
    {
        return EventNote::normal(
            node,
            "server",
            "DuplicateNodeAddress",
            format!("{message}, on the same machine"),
        );
    }
    let remedy = "give each its own with --node-ip or --node-interface, or remove a node that is gone";
    let message = format!("{message}, so their pods cannot reach each other: {remedy}");
    EventNote::warning(node, "server", "DuplicateNodeAddress", message)
}

/// A reported status without the node's IPv6 address, unless the cluster has IPv6: nothing is served there.
pub(super) fn in_use(state: &State, reported: &NodeStatus) -> NodeStatus {
    let mut status = reported.clone();
    if Ipv6Prefix::of(state.get(&Ipv6Prefix::key())).is_none() {
        let is_ipv6 = |address: &str| address.parse::<std::net::Ipv6Addr>().is_ok();
        status
            .addresses
            .retain(|one| one.r#type != NodeAddressType::InternalIP || !is_ipv6(&one.address));
    }
    status
}
