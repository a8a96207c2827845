//! Whether a pod on an unready node would fit on another one.

use std::collections::BTreeMap;

use skep_api::{Pod, Resource};
use skep_scheduler::{Outcome, Scheduler};
use skep_state::State;

use super::Outages;
use crate::{
    Replicated,
    pods::{dependents, is_active},
    storage::Restriction,
};

/// Pending pods take precedence; this many of them are considered.
const WAITING_MAX: usize = 1024;

/// A copy of the scheduler for trial placements: each pod that fits takes resources from the following ones.
#[derive(Debug)]
pub(crate) struct TrialPlacement(Scheduler);

impl TrialPlacement {
    pub(crate) fn new(state: &State, scheduler: &Scheduler, outages: &Outages) -> Self {
        let mut copy = Self(scheduler.clone());
        let waiting = state.unbound_pods();
        let waiting: Vec<&Pod> = waiting
            .filter(|pod| !pod.metadata.is_deleting() && !pod.is_terminal())
            .take(WAITING_MAX)
            .collect();
        copy.0.schedule(&waiting);
        for pod in awaited(state, outages) {
            copy.take(state, pod).ok();
        }
        copy
    }

    /// Tries to place the pod as its owner would recreate it.
    ///
    /// # Errors
    /// Why it does not fit, for people.
    pub(crate) fn take(&mut self, state: &State, pod: &Pod) -> Result<(), String> {
        let mut replacement = pod.clone();
        // The replacement gets ephemeral volumes of its own.
        replacement
            .spec
            .volumes
            .retain(|volume| volume.ephemeral.is_none());
        let mut probe = Restriction::of(state, &replacement)?.pod.into_owned();
        probe.metadata.uid = format!("{}/elsewhere", pod.metadata.uid);
        probe.spec.node_name.clear();
        probe.status = Default::default();
        let decision = self.0.schedule(&[&probe]).pop();
        let uid = probe.metadata.uid;
        match decision.map(|decision| decision.outcome) {
            Some(Outcome::Bind { node } | Outcome::Preempt { node, .. }) if node != pod.spec.node_name => {
                Ok(())
            }
            Some(Outcome::Wait(why)) => {
                self.0.remove_pod(&uid);
                Err(why.to_string())
            }
            _ => {
                self.0.remove_pod(&uid);
                Err(format!("{} would be placed on the same node again", pod.key()))
            }
        }
    }
}

/// Pods that were just evicted because of an outage and have not been recreated yet.
fn awaited<'a>(state: &'a State, outages: &Outages) -> Vec<&'a Pod> {
    let mut missing: BTreeMap<&str, usize> = BTreeMap::new();
    let evicted = outages.nodes().flat_map(|node| state.pods_on(node));
    let evicted = evicted.filter(|pod| pod.metadata.is_deleting());
    evicted
        .filter(|pod| {
            let Some(set) = Replicated::owning(state, pod) else {
                return false;
            };
            let missing = missing.entry(&set.object.meta().uid).or_insert_with(|| {
                let there = dependents::<Pod>(state, &set.metadata.uid).filter(|pod| is_active(pod));
                let wanted = usize::try_from(set.spec.replicas).unwrap_or(0);
                wanted.saturating_sub(there.count())
            });
            let is_awaited = *missing > 0;
            *missing = missing.saturating_sub(1);
            is_awaited
        })
        .collect()
}
