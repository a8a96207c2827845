//! The node autoscaler: orders machines for pending pods, and drains idle nodes.
//!
//! Its only state is `status.machines` of the pools, and it calls no provider: it moves machines to the phases Ordered, Waking and
//! Deleting, where `skep_server_node_providers` (or the simulator) picks them up.

mod blockers;
mod drain;
mod grow;
mod lifecycle;
mod observation;
mod pool;
mod shrink;
mod template;
mod trial;

use std::time::Duration;

use skep_api::{Node, NodePool, Time};
use skep_state::State;

use self::{pool::Pool, trial::Trial};
use crate::{
    Settings, Transaction,
    node::is_retired,
    node_pool::{SCALING_ACTIVE, is_ready},
};
pub use observation::Observation;
pub use template::new_node;

/// Interval between calls of [`NodeAutoscaler::advance`].
pub const ADVANCE_EVERY: Duration = Duration::from_secs(1);

/// Interval between calls of [`NodeAutoscaler::resize`].
pub const RESIZE_EVERY: Duration = Duration::from_secs(5);

/// The source of its events, named as in Kubernetes.
pub const COMPONENT: &str = "cluster-autoscaler";

/// With more unready nodes than this, and more than this share, the network is the likely cause. The numbers are those of
/// Kubernetes' cluster autoscaler.
const UNREADY_FEW: usize = 3;
const UNREADY_PERCENT_MAX: usize = 45;

/// The input of a pass.
#[derive(Clone, Copy)]
pub struct NodeAutoscaler<'a> {
    /// The current cluster state.
    pub state: &'a State,
    /// The cluster's settings.
    pub settings: &'a Settings,
    /// The wall clock.
    pub now: Time,
    /// From an [`Observation`]. Earlier time counts towards no timeout and no idle time.
    pub observed_since: Time,
    /// True if the provider of this name wakes existing machines instead of creating new ones.
    pub wakes: &'a dyn Fn(&str) -> bool,
}

/// True if a pool is autoscaled or has machines.
pub fn is_needed(state: &State) -> bool {
    state
        .list::<NodePool>(None)
        .any(|pool| pool.spec.autoscaling.is_some() || !pool.status.machines.is_empty())
}

impl NodeAutoscaler<'_> {
    /// Continues what was decided: notes arrivals and timeouts, taints and drains nodes.
    pub fn advance(&self) -> Vec<Transaction> {
        let mut changes = lifecycle::mark_nodes(self.state);
        let mut transactions = Vec::new();
        let is_paused = self.outage().is_some();
        for mut pool in Pool::all(self) {
            lifecycle::advance(&mut pool, is_paused, &mut changes);
            transactions.push(Pool::finish([pool]));
        }
        transactions.extend(changes.into_iter().map(Transaction::from));
        transactions
    }

    /// Decides which machines to order and which nodes to drain.
    pub fn resize(&self) -> Transaction {
        let mut pools = Pool::all(self);
        pools.retain(|pool| pool.stored.spec.autoscaling.is_some());
        let outage = self.outage();
        let reason = if outage.is_some() {
            "ClusterUnhealthy"
        } else {
            "ClusterHealthy"
        };
        for pool in &mut pools {
            pool.status
                .set_condition(SCALING_ACTIVE, reason, outage.clone(), self.now);
            if outage.is_some() {
                pool.status
                    .machines
                    .iter_mut()
                    .for_each(|machine| machine.idle_since = None);
            }
        }
        if outage.is_none() && !pools.is_empty() {
            let mut trial = Trial::new(self);
            grow::grow(self, &mut pools, &mut trial);
            shrink::shrink(self, &mut pools, &mut trial);
        }
        Pool::finish(pools)
    }

    fn outage(&self) -> Option<String> {
        let nodes = || self.state.list::<Node>(None).filter(|node| !is_retired(node));
        let all = nodes().count();
        let unready = nodes().filter(|node| !is_ready(node)).count();
        (unready > UNREADY_FEW && unready * 100 > all * UNREADY_PERCENT_MAX)
            .then(|| format!("{unready} of {all} nodes are not ready, which may be the network: no node is added or removed"))
    }
}
