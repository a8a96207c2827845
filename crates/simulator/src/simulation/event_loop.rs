//! The event loop: processes events in simulated time, in an order that depends only on the scenario and the seed.

use std::{cmp::Reverse, time::Duration};

use skep_api::Pod;
use skep_state::State;

use super::{Happening, Simulation};
use crate::{
    Scenario, ScenarioError,
    agents::{self, Fact},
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
            if let Some(happening) = self.happenings.remove(&id) {
                self.happen(happening)?;
            }
        }
        self.now = end;
        Ok(())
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
}
