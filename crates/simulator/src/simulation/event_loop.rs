//! The event loop: processes events in simulated time, in an order that depends only on the scenario and the seed.

use std::{cmp::Reverse, time::Duration};

use skep_api::Pod;
use skep_state::State;

use super::{SimEvent, Simulation};
use crate::{
    Scenario, ScenarioError,
    agents::{self, PodEvent},
    autoscaling, steps,
};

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
            if let Some(sim_event) = self.sim_events.remove(&id) {
                self.handle(sim_event)?;
            }
        }
        self.now = end;
        Ok(())
    }

    fn prepare(&mut self) -> Result<(), ScenarioError> {
        self.plan(self.scenario.timing.heartbeat.0, SimEvent::Heartbeat);
        self.plan(autoscaling::TICK, SimEvent::Autoscale);
        let times: Vec<Duration> = self.scenario.steps.iter().map(|step| step.at.0).collect();
        for (index, at) in times.into_iter().enumerate() {
            self.plan(at, SimEvent::Step(index));
        }
        let groups = self.scenario.nodes.clone();
        let objects = std::mem::take(&mut self.scenario.objects);
        steps::create_defaults(self);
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

    fn handle(&mut self, sim_event: SimEvent) -> Result<(), ScenarioError> {
        match sim_event {
            // An earlier pass has replaced this one, and planned its own successor.
            SimEvent::Lead if self.lead_at != Some(self.now) => {}
            SimEvent::Lead => self.decide(),
            SimEvent::Heartbeat => {
                let now = self.wall();
                self.agents.heartbeat(now);
                self.plan(self.now + self.scenario.timing.heartbeat.0, SimEvent::Heartbeat);
            }
            SimEvent::Autoscale => {
                autoscaling::tick(self);
                self.plan(self.now + autoscaling::TICK, SimEvent::Autoscale);
            }
            SimEvent::Step(index) => steps::take(self, index)?,
            SimEvent::Pod(key, uid, pod_event) => self.handle_pod_event(&key, &uid, &pod_event),
        }
        Ok(())
    }

    fn handle_pod_event(&mut self, key: &skep_api::ObjectKey, uid: &str, pod_event: &PodEvent) {
        let Some(pod) = self.state.get::<Pod>(key).filter(|pod| pod.metadata.uid == uid) else {
            return;
        };
        let alive = agents::node_of(pod).is_some_and(|node| self.agents.is_alive(node));
        let change = agents::report(pod, pod_event, self.wall()).filter(|_| alive);
        if let Some(change) = change {
            self.write(vec![change]);
        }
    }
}
