//! The event loop: processes events in simulated time, in an order that depends only on the scenario and the seed.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    time::Duration,
};

use rand::{RngExt, SeedableRng, rngs::StdRng};
use skep_api::{Node, Object, Pod, Resource, Time};
use skep_controllers::{Fate, Manager, Moment, Settings};
use skep_state::{Change, Entry, Outcome, State, StateEvent};

use crate::{
    Report, Scenario, ScenarioError,
    agents::{self, Agents, Fact},
    autoscaling::{self, Autoscaling},
    observer::Observer,
    stamp::Stamp,
    steps,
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
    pub(crate) chance: StdRng,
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
    happenings: BTreeMap<u64, Happening>,
    next_happening: u64,
    /// When the leader makes its next decision; it makes one in the time of a write.
    lead_at: Option<Duration>,
    lead_earliest: Duration,
    seen: u64,
}

enum Happening {
    Lead,
    Autoscale,
    Heartbeat,
    Step(usize),
    /// An event of the pod with this name and uid.
    Pod(skep_api::ObjectKey, String, Fact),
}

impl Simulation {
    /// The cluster at the beginning of the scenario; `seed` overrides the scenario's.
    ///
    /// # Errors
    /// If the state refuses an object of the scenario.
    pub fn new(scenario: Scenario, seed: Option<u64>) -> Result<Self, ScenarioError> {
        let seed = seed.unwrap_or(scenario.seed);
        let mut simulation = Self::of(State::default(), scenario, seed);
        simulation.prepare()?;
        Ok(simulation)
    }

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
        simulation.plan(Duration::ZERO, Happening::Heartbeat);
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
            chance: StdRng::seed_from_u64(seed),
            stamp: Stamp::new(seed),
            now: Duration::ZERO,
            settings: settings(&scenario),
            observer: Observer::default(),
            autoscaling: Autoscaling::default(),
            agenda: BinaryHeap::new(),
            happenings: BTreeMap::new(),
            next_happening: 0,
            lead_at: None,
            lead_earliest: Duration::ZERO,

            scenario,
        }
    }

    /// Runs the scenario to its end; `progress` is called with the simulated time of each event.
    ///
    /// # Errors
    /// The step that failed, and why.
    pub fn run(&mut self, progress: impl FnMut(Duration)) -> Result<(), ScenarioError> {
        self.run_until(self.scenario.duration.0, progress)
    }

    pub(crate) fn run_until(
        &mut self,
        end: Duration,
        mut progress: impl FnMut(Duration),
    ) -> Result<(), ScenarioError> {
        while let Some(&Reverse((at, id))) = self.agenda.peek()
            && at <= end
        {
            self.agenda.pop();
            self.now = at;
            progress(at);
            if let Some(happening) = self.happenings.remove(&id) {
                self.happen(happening)?;
            }
        }
        self.now = end;
        Ok(())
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
        if let Some((fact, wait)) = agents::next(pod, &self.scenario.timing)
            && let Some(wait) = self.start_times.wait(pod, wait)
        {
            let wait = self.jittered(wait);
            self.plan(
                self.now + wait,
                Happening::Pod(pod.key(), pod.metadata.uid.clone(), fact),
            );
        }
    }

    fn prepare(&mut self) -> Result<(), ScenarioError> {
        self.plan(self.scenario.timing.heartbeat.0, Happening::Heartbeat);
        self.plan(autoscaling::TICK, Happening::Autoscale);
        let times: Vec<Duration> = self.scenario.steps.iter().map(|step| step.at.0).collect();
        for (index, at) in times.into_iter().enumerate() {
            self.plan(at, Happening::Step(index));
        }
        let groups = self.scenario.nodes.clone();
        let objects = std::mem::take(&mut self.scenario.objects);
        steps::furnish(self);
        for group in &groups {
            steps::join(self, group)
                .map_err(|why| ScenarioError::at(format!("nodes ({})", group.name), why))?;
        }
        for object in objects {
            steps::apply(self, object).map_err(|why| ScenarioError::at("documents", why))?;
        }
        if let Some(load) = self
            .scenario
            .load
            .iter()
            .find(|load| self.state.object(load.of.kind, &load.of.key).is_none())
        {
            return Err(ScenarioError::at(
                "load",
                format!("there is no {} {} among the documents", load.of.kind, load.of.key),
            ));
        }
        Ok(())
    }

    fn happen(&mut self, happening: Happening) -> Result<(), ScenarioError> {
        match happening {
            // An earlier pass has replaced this one, and planned its own successor.
            Happening::Lead if self.lead_at != Some(self.now) => {}
            Happening::Lead => self.decide(),
            Happening::Heartbeat => {
                let now = self.wall();
                self.agents.heartbeat(now);
                self.plan(self.now + self.scenario.timing.heartbeat.0, Happening::Heartbeat);
            }
            Happening::Autoscale => {
                autoscaling::tick(self);
                self.plan(self.now + autoscaling::TICK, Happening::Autoscale);
            }
            Happening::Step(index) => steps::take(self, index)?,
            Happening::Pod(key, uid, fact) => self.happen_to(&key, &uid, &fact),
        }
        Ok(())
    }

    fn happen_to(&mut self, key: &skep_api::ObjectKey, uid: &str, fact: &Fact) {
        let Some(pod) = self.state.get::<Pod>(key).filter(|pod| pod.metadata.uid == uid) else {
            return;
        };
        let alive = agents::node_of(pod).is_some_and(|node| self.agents.is_alive(node));
        let change = agents::report(pod, fact, self.wall()).filter(|_| alive);
        if let Some(change) = change {
            self.write(vec![change]);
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
            let fate = match outcome {
                Ok(_) => Fate::Accepted,
                Err(refusal) => Fate::Refused(refusal),
            };
            self.manager.settle(origin, fate, self.now);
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
            self.plan(at, Happening::Lead);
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
        wait + Duration::from_nanos(self.chance.random_range(0..nanos))
    }

    fn plan(&mut self, at: Duration, happening: Happening) {
        self.agenda.push(Reverse((at, self.next_happening)));
        self.happenings.insert(self.next_happening, happening);
        self.next_happening += 1;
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
