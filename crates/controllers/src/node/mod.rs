//! Node lifecycle: pod addresses, taints from conditions, and eviction from lost nodes.

mod additional_blocks;
mod address;
mod block_demand;
mod eviction;
mod eviction_forecast;
mod free_blocks;
mod health;
mod lease;
pub(crate) mod out_of_service;
mod outages;
mod taints;
mod trial_placement;

use skep_api::{Ipv6Prefix, Kind, Namespace, Node, ObjectKey, Pod, Resource, TaintEffect};
use skep_state::{Change, Precondition, State, StateEvent};

use crate::{Context, Controller, EventNote, Reconciled, pods::versions};
pub use eviction::is_taken_for_lost;
pub(crate) use eviction::{outage_deadline, stranded_pods};
pub use eviction_forecast::Evictions;
pub(crate) use free_blocks::FreeBlocks;
pub(crate) use lease::NodeLeaseController;
pub use lease::{LEASE_NAMESPACE, with_kubelet_term, with_renewal};
pub use outages::Outages;
pub(crate) use outages::is_retired;
pub(crate) use trial_placement::TrialPlacement;

pub(crate) const NAME: &str = "node-controller";

/// Manages nodes, and the pods of unreachable ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeController;

impl Controller for NodeController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Node)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let mut keys = additional_blocks::wakes(state, event);
        if let Some((before, after)) = versions::<Pod>(event) {
            let node = after.map(|pod| ObjectKey::cluster(&pod.spec.node_name));
            let node = node.filter(|key| state.get::<Node>(key).is_some_and(drives_pods_out));
            let moved = before.map(|pod| (&pod.spec.node_name, pod.metadata.is_deleting()))
                != after.map(|pod| (&pod.spec.node_name, pod.metadata.is_deleting()));
            keys.extend(node.filter(|_| moved));
            return keys;
        }
        if let Some((before, after)) = versions::<Namespace>(event)
            && Ipv6Prefix::of(before) != Ipv6Prefix::of(after)
        {
            return self.all(state);
        }
        if event.kind == Kind::Node && event.after.is_some() {
            keys.push((*event.key).clone());
        }
        keys
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Node>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(node) = ctx.state.get::<Node>(key) else {
            return result;
        };
        if node.metadata.is_deleting() {
            return result;
        }
        let mut wanted = node.clone();
        health::check(ctx, &mut wanted, &mut result);
        if wanted.status != node.status {
            // The agent writes the status as well: if it has just reported, this change is refused and the key retried.
            result.changes.push(Change {
                only_if: Precondition::of(&wanted.clone().into()),
                ..Change::update_status(wanted)
            });
            return result;
        }
        additional_blocks::follow_demand(ctx, &mut wanted, &mut result);
        address::assign(ctx, &mut wanted, &mut result);
        address::follow_ipv6(ctx, &mut wanted);
        taints::follow_conditions(ctx, &mut wanted);
        if drives_pods_out(&wanted) && !drives_pods_out(node) && taints::is_not_ready(&wanted) {
            let message = format!("Node {} status is now: NodeNotReady", key.name);
            result
                .events
                .push(EventNote::normal(node, NAME, "NodeNotReady", message));
        }
        if wanted.spec != node.spec {
            result.changes.push(Change::update(wanted.clone()));
        }
        if health::is_lost(&wanted) {
            eviction::mark_unreachable(ctx, &wanted, &mut result);
        }
        eviction::evict(ctx, &wanted, &mut result);
        result
    }
}

fn drives_pods_out(node: &Node) -> bool {
    node.spec
        .taints
        .iter()
        .any(|taint| taint.effect == TaintEffect::NoExecute)
}
