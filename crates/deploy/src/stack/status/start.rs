//! Whether the containers of a service have started, which is all that `docker compose up -d` waits for.

use skep_api::{ConditionStatus, ContainerState, ContainerStatus, Kind, Pod, stack::container_failure};

use super::{Phase, Service};
use crate::stack::{inventory::Item, run_state};

/// The reasons for which a container waits in vain, unless somebody acts.
const OBSTACLES: [&str; 7] = [
    "CreateContainerConfigError",
    "CreateContainerError",
    "ErrImageNeverPull",
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "RunContainerError",
];

/// The reasons of an end without a process.
const START_FAILURES: [&str; 2] = ["ContainerCannotRun", "StartError"];

/// How far the start of a service is.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::stack) enum Start {
    /// Each container runs, or has run.
    Done,
    /// On its way.
    Pending,
    /// Held up by something that seldom passes by itself.
    Stuck,
    /// The engine cannot start a container, for this reason.
    Failed(String),
}

impl Service {
    pub(in crate::stack) fn start(&self) -> Start {
        let is_job = self.workload.id.kind == Kind::Job;
        let mut pods = self.current_pods();
        if is_job {
            pods = self.replica_pods();
        }
        let states = pods.iter().filter_map(|pod| self.status_in(pod)).map(last_run);
        let failure = states
            .filter(|state| {
                state
                    .terminated
                    .as_ref()
                    .is_some_and(|ended| START_FAILURES.contains(&&*ended.reason))
            })
            .find_map(container_failure);
        if let Some(failure) = failure {
            return Start::Failed(failure);
        }
        let has_run = |pod: &&Item| {
            let state = self.status_in(pod).map(last_run);
            run_state::has_ended(pod)
                || state.is_some_and(|state| state.running.is_some() || state.terminated.is_some())
        };
        let needs_no_pod = run_state::is_finished(&self.workload) || self.has_converged();
        match self.state() {
            _ if needs_no_pod || !pods.is_empty() && pods.iter().all(has_run) => Start::Done,
            (Phase::Failed, failure) => Start::Failed(failure),
            _ if self.is_stuck() => Start::Stuck,
            _ => Start::Pending,
        }
    }

    /// True if a container waits out the back-off after a crash.
    pub(in crate::stack) fn keeps_failing(&self) -> bool {
        let mut statuses = self
            .replica_pods()
            .into_iter()
            .filter_map(|pod| self.status_in(pod));
        statuses.any(|status| {
            status
                .state
                .waiting
                .as_ref()
                .is_some_and(|waiting| waiting.reason == "CrashLoopBackOff")
        })
    }

    fn is_stuck(&self) -> bool {
        let is_held = |pod: &Item| {
            let unscheduled = pod.condition("PodScheduled", ConditionStatus::False);
            let waiting = self
                .status_in(pod)
                .and_then(|status| status.state.waiting.as_ref());
            unscheduled.is_some_and(|condition| condition.reason != "SchedulingGated")
                || waiting.is_some_and(|waiting| OBSTACLES.contains(&&*waiting.reason))
        };
        let is_overdue = |pod: &Item| pod.condition(Pod::OVERDUE, ConditionStatus::True).is_some();
        self.workload
            .condition("ReplicaFailure", ConditionStatus::True)
            .is_some()
            || self.replica_pods().into_iter().any(is_held)
            || self.pods.iter().any(is_overdue)
    }
}

/// The present run, or the one before a back-off.
fn last_run(status: &ContainerStatus) -> &ContainerState {
    if status.state.waiting.is_some() {
        &status.last_state
    } else {
        &status.state
    }
}
