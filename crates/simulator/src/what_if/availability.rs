//! Tracks how many pods of each workload serve. A pod on a lost node does not, although its status is still Ready.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use skep_api::{Condition, Pod, Resource};
use skep_controllers::Replicated;
use skep_state::State;

use super::{Impact, Obstacle, workload::Workload};
use crate::Simulation;

/// The number of serving pods of one workload over time.
#[derive(Default)]
struct Series {
    before: usize,
    /// The uids of the pods that serve now.
    serving: BTreeSet<String>,
    /// Each new count, with its time.
    changes: Vec<(Duration, usize)>,
}

pub(super) struct Availability {
    series: BTreeMap<Workload, Series>,
    /// The uids of pods that were pending before the incident.
    pending_before: BTreeSet<String>,
    revision: u64,
}

impl Availability {
    /// The counts before the incident.
    pub(super) fn of(simulation: &Simulation) -> Self {
        let pending = simulation
            .state
            .unbound_pods()
            .map(|pod| pod.metadata.uid.clone());
        let mut availability = Self {
            series: BTreeMap::new(),
            pending_before: pending.collect(),
            revision: 0,
        };
        availability.recount(simulation);
        for series in availability.series.values_mut() {
            series.before = series.serving.len();
            series.changes.clear();
        }
        availability
    }

    /// Counts all pods from scratch.
    pub(super) fn recount(&mut self, simulation: &Simulation) {
        for series in self.series.values_mut() {
            series.serving.clear();
        }
        for pod in simulation.state.list::<Pod>(None) {
            self.update(simulation, pod, true);
        }
        self.sample(simulation);
    }

    /// Updates the counts from the changes since the last call.
    pub(super) fn follow(&mut self, simulation: &Simulation) {
        if simulation.state.revision() == self.revision {
            return;
        }
        let Ok(events) = simulation.state.changes_since(self.revision) else {
            return self.recount(simulation);
        };
        for event in events {
            if let Some(pod) = event
                .after
                .as_deref()
                .or(event.before.as_deref())
                .and_then(Pod::from_object)
            {
                self.update(simulation, pod, event.after.is_some());
            }
        }
        self.sample(simulation);
    }

    /// The workloads whose count has changed, worst first.
    pub(super) fn impacts(&self, end: Duration) -> Vec<Impact> {
        let changed = self
            .series
            .iter()
            .filter(|(_, series)| !series.changes.is_empty());
        let mut impacts: Vec<Impact> = changed
            .map(|(workload, series)| series.impact(workload, end))
            .collect();
        impacts.sort_by_key(|impact| std::cmp::Reverse((impact.down_seconds, impact.degraded_seconds)));
        impacts
    }

    /// The pods that no node takes, and those that could not even be created.
    pub(super) fn unplaced(&self, state: &State) -> Vec<Obstacle> {
        let new = state
            .unbound_pods()
            .filter(|pod| !self.pending_before.contains(&pod.metadata.uid));
        let pending = new.map(|pod| {
            let scheduled = Condition::find(&pod.status.conditions, "PodScheduled");
            let reason = scheduled.map_or("not scheduled yet", |condition| &condition.message);
            ((Workload::of(state, pod), reason.to_owned()), 1)
        });
        let refused = Replicated::all(state).filter_map(|set| {
            let failure = Condition::find(&set.status.conditions, "ReplicaFailure")?;
            let missing = usize::try_from(set.spec.replicas - set.status.replicas).ok()?;
            (missing > 0).then(|| ((Workload::of_set(state, &set), failure.message.clone()), missing))
        });
        Obstacle::sum(pending.chain(refused))
    }

    fn update(&mut self, simulation: &Simulation, pod: &Pod, exists: bool) {
        let series = self
            .series
            .entry(Workload::of(&simulation.state, pod))
            .or_default();
        if exists
            && pod.is_ready()
            && !pod.metadata.is_deleting()
            && simulation.agents.is_alive(&pod.spec.node_name)
        {
            series.serving.insert(pod.metadata.uid.clone());
        } else {
            series.serving.remove(&pod.metadata.uid);
        }
    }

    fn sample(&mut self, simulation: &Simulation) {
        self.revision = simulation.state.revision();
        for series in self.series.values_mut() {
            let last = series.changes.last().map_or(series.before, |(_, count)| *count);
            if series.serving.len() != last {
                series.changes.push((simulation.now, series.serving.len()));
            }
        }
    }
}

impl Series {
    fn impact(&self, workload: &Workload, end: Duration) -> Impact {
        let counts = self.changes.iter().map(|(_, count)| *count);
        Impact {
            namespace: workload.key.namespace.clone(),
            workload: workload.label(),
            ready_before: self.before,
            ready_lowest: counts.fold(self.before, usize::min),
            ready_after: self.serving.len(),
            down_seconds: self.time_below(1, end).as_secs(),
            degraded_seconds: self.time_below(self.before, end).as_secs(),
            settled_seconds: self.changes.last().map_or(0, |(at, _)| at.as_secs()),
        }
    }

    fn time_below(&self, threshold: usize, end: Duration) -> Duration {
        let ends = self.changes.iter().skip(1).map(|(at, _)| *at).chain([end]);
        let spans = self
            .changes
            .iter()
            .zip(ends)
            .filter(|((_, count), _)| *count < threshold);
        spans.map(|((from, _), until)| until.saturating_sub(*from)).sum()
    }
}
