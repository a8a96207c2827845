//! [`Simulation`]: a cluster in simulated time, with its leader, its agents and the queue of scheduled events.

mod event_loop;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    time::Duration,
};

use rand::{RngExt, SeedableRng, rngs::StdRng};
use skep_api::{Node, Object, Pod, Resource, Time};
use skep_controllers::{Manager, Moment, Settings, WriteOutcome};
use skep_state::{Change, Entry, Outcome, State, StateEvent};

use crate::{
    Report, Scenario,
    agents::{self, Agents, PodEvent},
    autoscaling::Autoscaling,
    observer::Observer,
    stamp::Stamp,
    what_if::StartTimes,
};

/// The beginning of simulated time: 2026-01-01T00:00:00Z.
const BEGIN_SECS: i64 = 1_767_225_600;

/// Random durations vary by up to one part in this many.
const JITTER_PART: u32 = 5;

/// A running simulation.
pub struct Simulation {
    pub(crate) scenario: Scenario,
    pub(crate) state: State,
    pub(crate) agents: Agents,
    pub(crate) rng: StdRng,
    begin: Time,
    start_times: StartTimes,
    /// Time since the beginning.
    pub(crate) now: Duration,
    pub(crate) autoscaling: Autoscaling,
    manager: Manager,
    pub(crate) settings: Settings,
    stamp: Stamp,
    observer: Observer,
    agenda: BinaryHeap<Reverse<(Duration, u64)>>,
    sim_events: BTreeMap<u64, SimEvent>,
    next_event_id: u64,
    /// When the leader makes its next decision; it makes one in the time of a write.
    lead_at: Option<Duration>,
    lead_earliest: Duration,
    seen: u64,
}

enum SimEvent {
    Lead,
    Autoscale,
    Heartbeat,
    Step(usize),
    /// An event of the pod with this name and uid.
    Pod(skep_api::ObjectKey, String, PodEvent),
}

impl Simulation {
    /// Continues a live cluster from `now`, without autoscalers. Nodes that are not ready stay so.
    pub(crate) fn resume(state: &State, settings: Settings, now: Time) -> Self {
        let mut simulation = Self {
            begin: now,
            settings,
            start_times: StartTimes::measure(state, now),
            ..Self::of(state.clone(), Scenario::default(), state.revision())
        };
        for node in state.list::<Node>(None).filter(|node| node.is_ready()) {
            simulation.agents.begin(&node.metadata.name, now);
        }
        for pod in state.list::<Pod>(None) {
            simulation.attend(pod);
        }
        simulation.plan(Duration::ZERO, SimEvent::Heartbeat);
        simulation.lead();
        simulation
    }

    fn of(state: State, scenario: Scenario, seed: u64) -> Self {
        Self {
            seen: state.revision(),
            begin: Time::from_secs(BEGIN_SECS),
            start_times: StartTimes::default(),
            manager: Manager::new(&state),
            state,
            agents: Agents::default(),
            rng: StdRng::seed_from_u64(seed),
            stamp: Stamp::new(seed),
            now: Duration::ZERO,
            settings: settings(&scenario),
            observer: Observer::default(),
            autoscaling: Autoscaling::default(),
            agenda: BinaryHeap::new(),
            sim_events: BTreeMap::new(),
            next_event_id: 0,
            lead_at: None,
            lead_earliest: Duration::ZERO,

            scenario,
        }
    }

    /// The report for the current state.
    pub fn report(&self) -> Report {
        Report {
            scaling: self.autoscaling.report.clone(),
            ..self.observer.report(&self.scenario, &self.state, self.now)
        }
    }

    /// The timeline, one line for each event, oldest first: joins, losses, placements, preemptions and the like.
    pub fn timeline(&self) -> impl Iterator<Item = String> + '_ {
        self.observer.timeline()
    }

    /// The current state.
    pub fn state(&self) -> &State {
        &self.state
    }

    pub(crate) fn wall(&self) -> Time {
        self.begin.plus(self.now)
    }

    /// Applies changes, and schedules the resulting events.
    pub(crate) fn write(&mut self, mut changes: Vec<Change>) -> Vec<Outcome> {
        let now = self.wall();
        self.stamp.changes(&mut changes, now);
        let outcomes = self.state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now,
            changes,
        });
        self.follow();
        self.lead();
        outcomes
    }

    /// Schedules what the pod's agent has to do.
    pub(crate) fn attend(&mut self, pod: &Pod) {
        let Some(node) = agents::node_of(pod) else { return };
        if !self.agents.is_alive(node) {
            return;
        }
        if let Some((pod_event, wait)) = agents::next(pod, &self.scenario.timing)
            && let Some(wait) = self.start_times.wait(pod, wait)
        {
            let wait = self.jittered(wait);
            self.plan(
                self.now + wait,
                SimEvent::Pod(pod.key(), pod.metadata.uid.clone(), pod_event),
            );
        }
    }

    /// A pass of the leader: its changes are applied at once, and it is busy for the time of a write.
    fn decide(&mut self) {
        self.lead_at = None;
        let state = self.state.clone();
        let wall = self.wall();
        self.manager.follow(&state, self.now, |_| {});
        let draft = self.manager.decide(&Moment {
            state: &state,
            wall,
            at: self.now,
            leases: &|names| self.agents.leases(names),
            settings: &self.settings,
        });
        if draft.is_empty() {
            if self.manager.is_ready() {
                self.lead();
            } else if let Some(at) = self.manager.next_at(self.now) {
                self.lead_by(at);
            }
            return;
        }
        self.lead_earliest = self.now + self.scenario.timing.write.0;
        let origins = draft.origins;
        let outcomes = self.write(draft.changes);
        for (origin, outcome) in origins.into_iter().zip(&outcomes) {
            let write_outcome = match outcome {
                Ok(_) => WriteOutcome::Accepted,
                Err(refusal) => WriteOutcome::Refused(refusal),
            };
            self.manager.settle(origin, write_outcome, self.now);
        }
    }

    /// Schedules a pass of the leader.
    fn lead(&mut self) {
        self.lead_by(self.now);
    }

    fn lead_by(&mut self, at: Duration) {
        let at = at.max(self.lead_earliest).max(self.now);
        if self.lead_at.is_none_or(|planned| at < planned) {
            self.lead_at = Some(at);
            self.plan(at, SimEvent::Lead);
        }
    }

    fn follow(&mut self) {
        let state = self.state.clone();
        let events: Vec<&std::sync::Arc<StateEvent>> = match state.changes_since(self.seen) {
            Ok(events) => events.collect(),
            // More events than the history holds: search all pods.
            Err(_) => Vec::new(),
        };
        let fell_behind = events.is_empty() && state.revision() > self.seen;
        self.seen = state.revision();
        if fell_behind {
            for pod in state.list::<Pod>(None) {
                self.attend(pod);
            }
            return;
        }
        for event in events {
            self.observer.note(event, self.now);
            if let Some(Object::Pod(pod)) = event.after.as_deref()
                && needs_attention(event)
            {
                self.attend(pod);
            }
        }
    }

    fn jittered(&mut self, wait: Duration) -> Duration {
        let part = wait / JITTER_PART;
        if part.is_zero() {
            return wait;
        }
        let nanos = u64::try_from(part.as_nanos()).unwrap_or(u64::MAX);
        wait + Duration::from_nanos(self.rng.random_range(0..nanos))
    }

    fn plan(&mut self, at: Duration, sim_event: SimEvent) {
        self.agenda.push(Reverse((at, self.next_event_id)));
        self.sim_events.insert(self.next_event_id, sim_event);
        self.next_event_id += 1;
    }
}

/// With addresses for more nodes than any scenario has.
fn settings(scenario: &Scenario) -> Settings {
    let mut settings = Settings {
        cluster_cidr: "10.0.0.0/8".parse().expect("a block of addresses"),
        node_cidr_prefix: 25,
        ..Settings::default()
    };
    scenario.policy.apply(&mut settings);
    settings
}

/// True if an event gives the pod's agent something to do.
fn needs_attention(event: &StateEvent) -> bool {
    let pod = |object: &Option<std::sync::Arc<Object>>| match object.as_deref() {
        Some(Object::Pod(pod)) => Some((
            pod.spec.node_name.clone(),
            pod.metadata.is_deleting(),
            pod.metadata.deletion_grace_period_seconds,
            pod.status.phase,
        )),
        _ => None,
    };
    pod(&event.before) != pod(&event.after)
}
