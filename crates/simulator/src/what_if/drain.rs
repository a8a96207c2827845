//! Drains simulated nodes as `skep drain --force --ignore-daemonsets` does: replacements first, within disruption budgets.

use std::{collections::BTreeSet, time::Duration};

use skep_api::{Pod, Resource};
use skep_controllers::{Replacement, keep_up, replaceable, replacement};
use skep_state::{Change, DeleteOptions, Verb};

use super::{Obstacle, workload::Workload};
use crate::Simulation;

pub(super) struct Drain<'a> {
    nodes: &'a BTreeSet<String>,
    /// The pods that the last attempt could not evict.
    pub blocked: Vec<Obstacle>,
    pub finished_at: Option<Duration>,
}

impl<'a> Drain<'a> {
    pub(super) fn new(nodes: &'a BTreeSet<String>) -> Self {
        Self {
            nodes,
            blocked: Vec::new(),
            finished_at: None,
        }
    }

    /// One attempt for each remaining pod.
    pub(super) fn evict(&mut self, simulation: &mut Simulation) {
        if self.nodes.is_empty() || self.finished_at.is_some() {
            return;
        }
        let state = simulation.state.clone();
        let pods = self.nodes.iter().flat_map(|node| state.pods_on(node));
        let remaining: Vec<&Pod> = pods.filter(|pod| !pod.is_daemon()).collect();
        self.finished_at = remaining.is_empty().then_some(simulation.now);
        let refused = remaining.into_iter().filter_map(|pod| {
            let reason = evict(simulation, pod).err()?;
            Some((Workload::of(&state, pod), reason))
        });
        self.blocked = Obstacle::group(refused);
    }
}

fn evict(simulation: &mut Simulation, pod: &Pod) -> Result<(), String> {
    if pod.metadata.is_deleting() {
        return Err("it is still terminating".to_owned());
    }
    let state = simulation.state.clone();
    let now = simulation.wall();
    if let Some(set) = replaceable(&state, pod) {
        simulation.write(keep_up(pod, now).into_iter().collect());
        if let Replacement::Awaited(missing) = replacement(&state, &set, pod, now) {
            return Err(missing);
        }
    }
    let eviction = Verb::Evict {
        pod: pod.key(),
        options: DeleteOptions::default(),
    };
    crate::steps::write(simulation, Change::new(eviction))
}
