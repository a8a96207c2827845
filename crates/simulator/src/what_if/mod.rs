//! Predicts the effect of an incident on a live cluster, by playing a copy of its state forward.

mod availability;
mod drain;
mod nodes;
mod prediction;
mod start_times;
#[cfg(test)]
mod tests;
mod workload;

use std::{collections::BTreeSet, time::Duration};

use skep_api::{CronJob, HorizontalPodAutoscaler, Time};
use skep_controllers::{Evictions, Settings};
use skep_state::{Change, State};

use crate::{Simulation, scenario::Scale, steps, what_if::workload::Workload};
use availability::Availability;
use drain::Drain;
pub use prediction::{Impact, Obstacle, Prediction};
pub(crate) use start_times::StartTimes;

/// The resolution of a prediction, and the interval at which `skep drain` retries evictions.
const TICK: Duration = Duration::from_secs(1);

const DURATION_MAX: Duration = Duration::from_secs(24 * 3600);
const REPLICAS_MAX: i32 = 100_000;

/// Incidents that happen together, now.
#[derive(Clone, Debug, Default)]
pub struct WhatIf {
    /// Nodes that fail without notice: `node/NAME`, `zone/NAME` or `pool/NAME`.
    pub lose: Vec<String>,
    /// Nodes that are drained, named likewise.
    pub drain: Vec<String>,
    /// New sizes of workloads.
    pub scale: Vec<Scale>,
    /// Simulated time.
    pub duration: Duration,
}

/// The cluster that a prediction starts from.
pub struct Live {
    /// Its objects.
    pub state: State,
    /// The settings of its controllers.
    pub settings: Settings,
    /// The servers that vote. A server is lost with the node of the same name.
    pub voters: Vec<String>,
    /// The time of the incidents.
    pub now: Time,
}

/// Why there is no prediction.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WhatIfError {
    /// The question does not fit the cluster.
    #[error("{0}")]
    Invalid(String),
    /// The caller has given up.
    #[error("the prediction was cancelled")]
    Cancelled,
}

impl WhatIf {
    /// Runs the simulation; `cancelled` is polled once for each simulated second.
    ///
    /// # Errors
    /// If a node or workload does not exist, or a limit is exceeded.
    pub fn predict(&self, live: Live, cancelled: impl Fn() -> bool) -> Result<Prediction, WhatIfError> {
        self.check(&live.state).map_err(WhatIfError::Invalid)?;
        let lost = nodes::select(&live.state, &self.lose).map_err(WhatIfError::Invalid)?;
        let drained = nodes::select(&live.state, &self.drain).map_err(WhatIfError::Invalid)?;
        let survivors = live.voters.iter().filter(|voter| !lost.contains(*voter)).count();
        let quorum_lost = !live.voters.is_empty() && survivors <= live.voters.len() / 2;
        let notes = self.notes(&live.state);

        let mut simulation = Simulation::resume(&live.state, live.settings, live.now);
        let mut availability = Availability::of(&simulation);
        self.begin(&mut simulation, &lost, &drained)
            .map_err(WhatIfError::Invalid)?;
        availability.recount(&simulation);
        let mut drain = Drain::new(&drained);
        // Without a quorum nothing is decided, so the cluster stays as the incident has left it.
        while !quorum_lost && simulation.now < self.duration {
            if cancelled() {
                return Err(WhatIfError::Cancelled);
            }
            drain.evict(&mut simulation);
            availability.follow(&simulation);
            let next = (simulation.now + TICK).min(self.duration);
            simulation
                .run_until(next, |_| {})
                .map_err(|error| WhatIfError::Invalid(error.to_string()))?;
        }
        availability.follow(&simulation);
        Ok(Prediction {
            simulated_seconds: self.duration.as_secs(),
            quorum_lost,
            unplaced: availability.unplaced(&simulation.state),
            workloads: availability.impacts(self.duration),
            drain_seconds: drain.finished_at.map(|at| at.as_secs()),
            blocked: drain.blocked,
            stranded: stranded(&simulation, &lost),
            lost,
            drained,
            notes,
        })
    }

    fn check(&self, state: &State) -> Result<(), String> {
        if self.lose.is_empty() && self.drain.is_empty() && self.scale.is_empty() {
            return Err("name an incident: nodes to lose or to drain, or a workload to scale".to_owned());
        }
        if !(TICK..=DURATION_MAX).contains(&self.duration) {
            return Err("the simulated time must be between 1s and 24h".to_owned());
        }
        for Scale { target, replicas } in &self.scale {
            if !(0..=REPLICAS_MAX).contains(replicas) {
                return Err(format!(
                    "replicas: {replicas} is not between 0 and {REPLICAS_MAX}"
                ));
            }
            if state.object(target.kind, &target.key).is_none() {
                let kind = target.kind;
                let key = &target.key;
                return Err(format!(
                    "there is no {} {key}: `skep get {} -A` lists them",
                    kind.singular(),
                    kind.plural()
                ));
            }
        }
        Ok(())
    }

    fn begin(
        &self,
        simulation: &mut Simulation,
        lost: &BTreeSet<String>,
        drained: &BTreeSet<String>,
    ) -> Result<(), String> {
        suspend_cron_jobs(simulation);
        for node in lost {
            simulation.agents.silence(node);
        }
        for node in drained {
            steps::cordon(simulation, node, true)?;
        }
        self.scale
            .iter()
            .try_for_each(|scale| steps::scale(simulation, scale))
    }

    /// Names the autoscalers that would overrule a new size.
    fn notes(&self, state: &State) -> Vec<String> {
        let overruled = |Scale { target, .. }: &Scale| {
            let autoscaler = state
                .list::<HorizontalPodAutoscaler>(Some(&target.key.namespace))
                .find(|autoscaler| {
                    let scaled = &autoscaler.spec.scale_target_ref;
                    scaled.kind == target.kind.as_str() && scaled.name == target.key.name
                })?;
            Some(format!(
                "The autoscaler {} sets the size of {}, and may change it again.",
                autoscaler.metadata.name, target.key
            ))
        };
        self.scale.iter().filter_map(overruled).collect()
    }
}

/// The pods that stay on the lost nodes without a replacement.
fn stranded(simulation: &Simulation, lost: &BTreeSet<String>) -> Vec<Obstacle> {
    let state = &simulation.state;
    let evictions = Evictions::new(state, &simulation.settings, simulation.wall());
    let pods = lost
        .iter()
        .flat_map(|node| state.pods_on(node))
        .filter(|pod| !pod.is_daemon());
    Obstacle::group(pods.filter_map(|pod| Some((Workload::of(state, pod), evictions.forecast(pod)?))))
}

/// The run time of a job is unknown: simulated ones would never end, and fill the cluster.
pub(crate) fn suspend_cron_jobs(simulation: &mut Simulation) {
    let suspend = |cron_job: &CronJob| {
        let mut suspended = cron_job.clone();
        suspended.spec.suspend = true;
        Change::update(suspended)
    };
    simulation.write(simulation.state.list::<CronJob>(None).map(suspend).collect());
}
