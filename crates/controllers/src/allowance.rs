//! Bounds the pods of one owner by what the cluster can hold, whatever number its spec states.

use serde::Serialize;
use skep_api::{Node, Quantity};
use skep_state::PodCounts;

use crate::Context;

/// The most pods created in one pass, and their total size; the next pass continues.
const PODS_PER_PASS_MAX: usize = 500;
const BYTES_PER_PASS_MAX: usize = 8 << 20;

/// The total size of an owner's pods beyond the capacity of the nodes.
const EXCESS_BYTES_MAX: usize = 64 << 20;

/// How many pods an owner may create in this pass.
#[derive(Debug)]
pub(crate) struct Allowance {
    pub(crate) pods: usize,
    /// Why it may create none, for people.
    pub(crate) refusal: Option<String>,
}

impl Allowance {
    /// The allowance of an owner that has `existing` pods and lacks `missing`. The size of its `spec` stands for a pod's.
    pub(crate) fn of(ctx: &Context<'_>, spec: &impl Serialize, existing: PodCounts, missing: usize) -> Self {
        if missing == 0 {
            return Self {
                pods: 0,
                refusal: None,
            };
        }
        let bytes = serde_json::to_vec(spec).map_or(1, |document| document.len());
        let pods = missing.min((BYTES_PER_PASS_MAX / bytes).clamp(1, PODS_PER_PASS_MAX));
        let excess = ctx.settings.excess_pods_max.min(EXCESS_BYTES_MAX / bytes);
        // Terminated pods that the garbage collector keeps must not hold up their successors.
        let counted = existing.all - existing.ended.min(ctx.settings.terminated_pods_max);
        if counted + pods <= excess {
            return Self { pods, refusal: None };
        }
        let capacity = capacity(ctx);
        let pods = pods.min(capacity.saturating_add(excess).saturating_sub(counted));
        let refusal = (pods == 0).then(|| {
            format!(
                "the nodes hold {capacity} pods in all, and a workload gets at most {excess} more: ask for fewer pods, or add nodes"
            )
        });
        Self { pods, refusal }
    }
}

/// The number of pods that all nodes together can run.
fn capacity(ctx: &Context<'_>) -> usize {
    let nodes = ctx.state.list::<Node>(None);
    let slots = nodes.filter_map(|node| node.status.allocatable.get("pods").map(Quantity::units));
    slots
        .map(|slots| usize::try_from(slots).unwrap_or(0))
        .fold(0, usize::saturating_add)
}
