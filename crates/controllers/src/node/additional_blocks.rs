//! Gives a node additional blocks of pod addresses as it fills, and takes unused ones back.

use std::time::Duration;

use skep_api::marks::OUT_OF_ADDRESSES;
use skep_api::{Cidr, Node, ObjectKey, Pod, Resource, Taint, TaintEffect};
use skep_state::{State, StateEvent};

use super::{
    NAME,
    block_demand::{Demand, can_run_out, needs_address, obstacle, older_agent, strays, supply, users},
    free_blocks::FreeBlocks,
};
use crate::{Context, EventNote, Reconciled, pods::versions};

/// A block is taken back only if the blocks before it have this many addresses to spare. The agent fills those first, so
/// pods that are bound before it learns of the change do not land in the block.
const SPARE: u64 = 96;

/// How often a node that waits for a block is reconciled: raising the cluster's format wakes no key.
const RETRY_EVERY: Duration = Duration::from_secs(10);

/// The nodes whose blocks may have to change after an event of a pod or of another node.
pub(super) fn wakes(state: &State, event: &StateEvent) -> Vec<ObjectKey> {
    if let Some((before, after)) = versions::<Pod>(event) {
        let [before, after] = [before, after].map(|pod| {
            let pod = pod.filter(|pod| needs_address(pod))?;
            Some((&pod.spec.node_name, &pod.status.pod_ip))
        });
        let changed = after.or(before).filter(|_| before != after);
        let node = changed.and_then(|(name, _)| state.get::<Node>(&ObjectKey::cluster(name)));
        let node = node.filter(|node| can_run_out(node) || !node.spec.additional_pod_cidrs.is_empty());
        return node.map(Resource::key).into_iter().collect();
    }
    let Some((Some(before), after)) = versions::<Node>(event) else {
        return Vec::new();
    };
    let unblocks = after.is_none_or(|after| {
        after.spec.additional_pod_cidrs.len() < before.spec.additional_pod_cidrs.len()
            || after.older_agent_format() != before.older_agent_format()
    });
    if !unblocks {
        return Vec::new();
    }
    let nodes = state.list::<Node>(None);
    nodes
        .filter(|node| node.spec.pod_cidr.is_empty() || can_run_out(node))
        .map(Resource::key)
        .collect()
}

/// Fits the additional blocks of a node to its pods. A node without a podCIDR is left alone.
pub(super) fn follow_demand(ctx: &Context<'_>, node: &mut Node, result: &mut Reconciled) {
    let demand = Demand::of(ctx.state, node);
    let has_grown = grow(ctx, node, demand);
    match demand {
        _ if has_grown => {}
        Demand::None => shrink(ctx.state, node),
        Demand::NearlyFull | Demand::Full => result.again_at(ctx.now, ctx.now.plus(RETRY_EVERY)),
    }
    if has_grown || demand != Demand::Full {
        node.spec.taints.retain(|taint| taint.key != OUT_OF_ADDRESSES);
    } else if node.spec.taints.iter().all(|taint| taint.key != OUT_OF_ADDRESSES) {
        node.spec.taints.push(Taint {
            key: OUT_OF_ADDRESSES.to_owned(),
            effect: TaintEffect::PreferNoSchedule,
            ..Taint::default()
        });
        let count = supply(node.pod_blocks());
        let message = format!(
            "The node's {count} pod addresses are in use, and {}",
            refusal(ctx, node)
        );
        result
            .events
            .push(EventNote::warning(node, NAME, "CIDRNotAvailable", message));
    }
}

/// True if the node has got a block.
fn grow(ctx: &Context<'_>, node: &mut Node, demand: Demand) -> bool {
    if !can_run_out(node) || obstacle(ctx.state, node).is_some() {
        return false;
    }
    if demand == Demand::None && strays(ctx.state, node).is_empty() {
        return false;
    }
    let free = ctx
        .shared
        .addresses
        .get_or_init(|| FreeBlocks::of(ctx.state, ctx.settings));
    let blocks = free.blocks_of(ctx.settings, &node.metadata.name);
    node.spec
        .additional_pod_cidrs
        .extend(blocks.iter().map(ToString::to_string));
    !blocks.is_empty()
}

/// Takes back the blocks without pods, but only while all addresses that the agent has allocated are known.
fn shrink(state: &State, node: &mut Node) {
    if node.spec.additional_pod_cidrs.is_empty() || !node.is_ready() {
        return;
    }
    let Some(used) = users(state, node).collect::<Option<Vec<_>>>() else {
        return;
    };
    let mut kept: Vec<Cidr> = Vec::new();
    for block in node.pod_blocks() {
        let is_needed = supply(kept.iter().copied()) < used.len() as u64 + SPARE;
        if is_needed || used.iter().any(|address| block.contains(*address)) {
            kept.push(block);
        }
    }
    node.spec.additional_pod_cidrs = kept.iter().skip(1).map(ToString::to_string).collect();
}

/// Why a full node has got no block, with the remedy.
fn refusal(ctx: &Context<'_>, node: &Node) -> String {
    if let Some(obstacle) = obstacle(ctx.state, node) {
        obstacle.to_owned()
    } else if let Some(older) = older_agent(ctx.state) {
        let name = &older.metadata.name;
        format!("the agent of node {name} is too old for additional blocks: upgrade or delete that node")
    } else {
        let cluster = ctx.settings.cluster_cidr;
        format!("no block of {cluster} is left: enlarge the cluster's address range, or lower --max-pods")
    }
}
