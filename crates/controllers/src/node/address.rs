//! Assigns a block of pod addresses (podCIDR) to each node.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{Cidr, Ipv6Prefix, Node, well_known::POD_NETWORK};

use super::{NAME, taints};
use crate::{Context, EventNote, Reconciled};

/// Assigns a free block to a node without one.
///
/// Nodes that need a block in the same pass get different ones although they see the same state: they are ordered by name
/// and served in turn. The block of a deleted node is free again.
pub(super) fn assign(ctx: &Context<'_>, node: &mut Node, result: &mut Reconciled) {
    if !node.spec.pod_cidr.is_empty() {
        return;
    }
    let addresses = ctx.shared.addresses.get_or_init(|| Addresses::of(ctx));
    match addresses.block_of(ctx, &node.metadata.name) {
        Some(block) => {
            node.spec.pod_cidr = block.to_string();
            node.spec.pod_cidrs = vec![block.to_string()];
            // Without the block: the event is recorded even if this change loses against a write of the agent.
            let message = format!("Node {} is registered", node.metadata.name);
            result
                .events
                .push(EventNote::normal(node, NAME, "RegisteredNode", message));
        }
        None if taints::is_without_network(node) => {}
        None => {
            let cluster = ctx.settings.cluster_cidr;
            let message = format!(
                "No block of {cluster} is left for the node's pods: enlarge the cluster's address range"
            );
            result
                .events
                .push(EventNote::warning(node, NAME, "CIDRNotAvailable", message));
        }
    }
}

/// Lists the IPv6 counterpart of the node's block while the cluster has IPv6. An engine's bridge has IPv4 only.
pub(super) fn follow_ipv6(ctx: &Context<'_>, node: &mut Node) {
    let Ok(block) = Cidr::parse_ipv4(&node.spec.pod_cidr) else {
        return;
    };
    let prefix = ctx.state.ipv6_prefix();
    let prefix = prefix.filter(|_| !node.metadata.annotations.contains_key(POD_NETWORK));
    // A second block that a user has written stays while the cluster has no IPv6.
    node.spec.pod_cidrs.retain(|text| !is_counterpart(text, block));
    if let Some(prefix) = prefix {
        node.spec.pod_cidrs = vec![block.to_string(), prefix.block(block).to_string()];
    }
}

/// True for the IPv6 counterpart of a block, with any prefix.
fn is_counterpart(text: &str, block: Cidr) -> bool {
    text.parse::<Cidr>().is_ok_and(|other| {
        let prefix = format!("{}/96", other.address).parse::<Ipv6Prefix>();
        prefix.is_ok_and(|prefix| prefix.block(block) == other)
    })
}

/// The free block for each node that needs one, as an index into the cluster's range.
#[derive(Debug, Default)]
pub(crate) struct Addresses(BTreeMap<String, u64>);

impl Addresses {
    fn of(ctx: &Context<'_>) -> Self {
        let cluster = ctx.settings.cluster_cidr;
        let prefix = ctx.settings.node_cidr_prefix;
        let nodes = || ctx.state.list::<Node>(None);
        let waiting: Vec<&str> = nodes()
            .filter(|node| node.spec.pod_cidr.is_empty())
            .map(|node| node.metadata.name.as_str())
            .collect();
        let blocks = nodes().flat_map(|node| node.spec.pod_cidrs.iter().chain([&node.spec.pod_cidr]));
        let blocks = blocks.filter_map(|block| Cidr::parse_ipv4(block).ok());
        let mut taken: BTreeSet<u64> = blocks
            .flat_map(|block| cluster.overlapping_subnets(prefix, block))
            .collect();
        let mut given = BTreeMap::new();
        for node in &waiting {
            // A node that was deleted and has returned still runs pods with addresses of its former block.
            if let Some(place) = former(ctx, node).filter(|place| taken.insert(*place)) {
                given.insert((*node).to_owned(), place);
            }
        }
        let mut free = (0..cluster.blocks(prefix)).filter(|place| !taken.contains(place));
        for node in waiting {
            if !given.contains_key(node)
                && let Some(place) = free.next()
            {
                given.insert(node.to_owned(), place);
            }
        }
        Self(given)
    }

    fn block_of(&self, ctx: &Context<'_>, node: &str) -> Option<Cidr> {
        let place = *self.0.get(node)?;
        ctx.settings
            .cluster_cidr
            .block(ctx.settings.node_cidr_prefix, place)
    }
}

/// The index of the block that contains the address of one of the node's pods.
fn former(ctx: &Context<'_>, node: &str) -> Option<u64> {
    let cluster = ctx.settings.cluster_cidr;
    let prefix = ctx.settings.node_cidr_prefix;
    let running = ctx.state.pods_on(node).filter(|pod| !pod.is_terminal());
    let mut addresses = running.filter_map(|pod| Cidr::new(pod.status.address_number()?.into(), 32));
    addresses.find_map(|address| cluster.overlapping_subnets(prefix, address).next())
}
