//! Estimates how long new pods take to become ready, from the live pods of the same controller.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{Condition, Pod, PodPhase, Time};
use skep_controllers::is_taken_for_lost;
use skep_state::State;

/// A longer time until readiness is taken for a recovery from a later failure, not for a start.
const START_MAX: Duration = Duration::from_secs(600);

/// Start times by the uid of the pods' controller; `None` where pods fail to become ready.
#[derive(Default)]
pub(crate) struct StartTimes(BTreeMap<String, Option<Duration>>);

#[derive(Default)]
struct Sample {
    starts: Vec<Duration>,
    any_ready: bool,
    any_failing: bool,
}

impl StartTimes {
    pub(crate) fn measure(state: &State, now: Time) -> Self {
        let mut samples: BTreeMap<&str, Sample> = BTreeMap::new();
        for pod in state
            .list::<Pod>(None)
            .filter(|pod| !pod.is_terminal() && !is_taken_for_lost(pod))
        {
            let sample = samples.entry(controller_uid(pod)).or_default();
            sample.starts.extend(start_time(pod));
            sample.any_ready |= pod.is_ready();
            sample.any_failing |= is_failing(pod, now);
        }
        let estimates = samples.into_iter().filter_map(|(uid, mut sample)| {
            sample.starts.sort_unstable();
            let median = sample.starts.get(sample.starts.len() / 2).copied();
            (median.is_some() || (sample.any_failing && !sample.any_ready)).then(|| (uid.to_owned(), median))
        });
        Self(estimates.collect())
    }

    /// The time until the pod's agent acts, which is `usual` unless the pod is starting; `None` if it never starts.
    pub(crate) fn wait(&self, pod: &Pod, usual: Duration) -> Option<Duration> {
        let is_starting = pod.status.phase == PodPhase::Pending && !pod.metadata.is_deleting();
        let measured = self.0.get(controller_uid(pod)).filter(|_| is_starting);
        measured.copied().unwrap_or(Some(usual))
    }
}

fn controller_uid(pod: &Pod) -> &str {
    pod.metadata
        .controller()
        .map_or(&pod.metadata.uid, |owner| &owner.uid)
}

fn start_time(pod: &Pod) -> Option<Duration> {
    let ready =
        Condition::find(&pod.status.conditions, "Ready").filter(|_| pod.is_ready() && !has_restarted(pod))?;
    let scheduled = Condition::find(&pod.status.conditions, "PodScheduled")?;
    let time = ready.last_transition_time?.since(scheduled.last_transition_time?);
    // Both times are whole seconds.
    (time <= START_MAX).then(|| time.max(Duration::from_secs(1)))
}

fn has_restarted(pod: &Pod) -> bool {
    pod.status
        .container_statuses
        .iter()
        .any(|container| container.restart_count > 0)
}

fn is_failing(pod: &Pod, now: Time) -> bool {
    let mut waiting = pod
        .status
        .container_statuses
        .iter()
        .filter_map(|container| container.state.waiting.as_ref());
    let is_stuck =
        waiting.any(|waiting| waiting.reason.contains("Err") || waiting.reason.ends_with("BackOff"));
    let is_overdue = pod
        .status
        .start_time
        .is_some_and(|start| now.since(start) > START_MAX);
    !pod.is_ready() && (is_stuck || is_overdue || has_restarted(pod))
}
