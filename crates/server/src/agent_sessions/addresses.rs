//! Detects nodes whose addresses keep their pods apart: the same one, or one of each family.

use skep_api::{Node, NodeAddress, NodeAddressType, NodeStatus, tunnels::is_awaited};
use skep_controllers::EventNote;
use skep_state::State;

/// The most other nodes that get an event for one report.
const OTHERS_MAX: usize = 3;

/// The node's address of this type.
pub(super) fn address(node: &Node, wanted: NodeAddressType) -> Option<&str> {
    let mut addresses = node.status.addresses.iter();
    Some(&addresses.find(|address| address.r#type == wanted)?.address)
}

/// Events for a node and for others with its internal IP, and for a node without a tunnel to another.
pub(super) fn conflicts(state: &State, node: &Node) -> Vec<EventNote> {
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
    let duplicates = pairs.map(|(node, other)| note(node, other, own));
    duplicates.chain(other_family(state, node, own)).collect()
}

fn other_family(state: &State, node: &Node, own: &str) -> Option<EventNote> {
    let others = state
        .list::<Node>(None)
        .filter(|other| other.metadata.name != node.metadata.name);
    let (other, theirs) = others
        .filter(|other| is_awaited(node) && is_awaited(other))
        .filter_map(|other| Some((&other.metadata.name, address(other, NodeAddressType::InternalIP)?)))
        .find(|(_, theirs)| theirs.contains(':') != own.contains(':'))?;
    let message = format!(
        "the node has the address {own} and node {other} has {theirs}, so their pods cannot reach each other: give all nodes \
         addresses of one family with --node-ip"
    );
    Some(EventNote::warning(node, "server", "MixedNodeAddresses", message))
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

/// A reported status without the node's second internal IP, that of IPv6, unless the cluster has IPv6: nothing is served there.
pub(super) fn in_use(state: &State, reported: &NodeStatus) -> NodeStatus {
    let mut status = reported.clone();
    if state.ipv6_prefix().is_none() {
        let mut is_first = true;
        let is_kept = |one: &NodeAddress| {
            one.r#type != NodeAddressType::InternalIP
                || std::mem::take(&mut is_first)
                || !one.address.contains(':')
        };
        status.addresses.retain(is_kept);
    }
    status
}
