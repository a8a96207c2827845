//! Assigns a block of pod addresses (podCIDR) to each node.

use skep_api::{Cidr, Ipv6Prefix, Node, well_known::POD_NETWORK};

use super::{NAME, free_blocks::FreeBlocks, taints};
use crate::{Context, EventNote, Reconciled};

/// Assigns a free block to a node without one.
///
/// Nodes that need a block in the same pass get different ones although they see the same state: they are ordered by name
/// and served in turn. The block of a deleted node is free again.
pub(super) fn assign(ctx: &Context<'_>, node: &mut Node, result: &mut Reconciled) {
    if !node.spec.pod_cidr.is_empty() {
        return;
    }
    let addresses = ctx
        .shared
        .addresses
        .get_or_init(|| FreeBlocks::of(ctx.state, ctx.settings));
    match addresses
        .blocks_of(ctx.settings, &node.metadata.name)
        .split_first()
    {
        Some((block, additional)) => {
            node.spec.pod_cidr = block.to_string();
            node.spec.pod_cidrs = vec![block.to_string()];
            node.spec.additional_pod_cidrs = additional.iter().map(ToString::to_string).collect();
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
