//! Compares the addresses that a node's pods need with those that its blocks have.

use std::net::IpAddr;

use skep_api::{Cidr, Node, Pod, format::ADDITIONAL_BLOCKS_SINCE, well_known::POD_NETWORK};
use skep_state::State;

/// The most additional blocks of a node. An agent states its own limit of pods, and must not be able to use up the cluster's range.
pub(super) const ADDITIONAL_MAX: usize = 7;

/// With fewer free addresses a node gets its next block, so that the routes to it stand before its first pod starts.
const HEADROOM: u64 = 16;

/// The network address, the gateway and the broadcast address.
const RESERVED: u64 = 3;

/// A node's need for another address block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Demand {
    None,
    NearlyFull,
    Full,
}

impl Demand {
    pub(super) fn of(state: &State, node: &Node) -> Self {
        if !can_run_out(node) {
            return Self::None;
        }
        let supply = supply(node.pod_blocks());
        let used = users(state, node).take(supply as usize).count() as u64;
        match supply - used {
            0 => Self::Full,
            1..HEADROOM => Self::NearlyFull,
            _ => Self::None,
        }
    }
}

/// True if the node has a block, and takes more pods than it has addresses.
pub(super) fn can_run_out(node: &Node) -> bool {
    let limit = node.status.allocatable.get("pods");
    let limit = limit.map_or(0, |pods| pods.units().unsigned_abs());
    (1..limit).contains(&supply(node.pod_blocks()))
}

/// The number of pod addresses in these blocks.
pub(super) fn supply(blocks: impl Iterator<Item = Cidr>) -> u64 {
    blocks
        .map(|block| block.blocks(32).saturating_sub(RESERVED))
        .sum()
}

pub(super) fn needs_address(pod: &Pod) -> bool {
    !pod.spec.host_network && !pod.is_terminal()
}

/// One item for each pod of the node that needs an address: the address, once it is reported.
pub(super) fn users<'a>(state: &'a State, node: &Node) -> impl Iterator<Item = Option<IpAddr>> + use<'a> {
    let pods = state
        .pods_on(&node.metadata.name)
        .filter(|pod| needs_address(pod));
    pods.map(|pod| pod.status.address_number().map(IpAddr::V4))
}

/// The addresses of the node's pods that are in none of its blocks, as after the Node was deleted or restored.
pub(super) fn strays(state: &State, node: &Node) -> Vec<IpAddr> {
    let blocks = Vec::from_iter(node.pod_blocks());
    let addresses = users(state, node).flatten();
    addresses
        .filter(|address| !blocks.iter().any(|block| block.contains(*address)))
        .collect()
}

/// Why the node cannot hold another block, with the remedy.
pub(super) fn obstacle(state: &State, node: &Node) -> Option<&'static str> {
    if node.metadata.annotations.contains_key(POD_NETWORK) {
        Some(
            "with --pod-network engine it has one block only: start it without that flag, or lower --max-pods",
        )
    } else if node.spec.additional_pod_cidrs.len() >= ADDITIONAL_MAX {
        Some("it has the most blocks that a node can have: lower --max-pods")
    } else if state.format() < ADDITIONAL_BLOCKS_SINCE {
        Some("a server is too old for additional blocks: upgrade the servers that `skep member list` names")
    } else {
        None
    }
}

/// A node whose agent would have no route to an additional block.
pub(super) fn older_agent(state: &State) -> Option<&Node> {
    state
        .list::<Node>(None)
        .find(|node| !node.supports_format(ADDITIONAL_BLOCKS_SINCE))
}
