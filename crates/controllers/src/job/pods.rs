//! The pods of a job, by what is to be done with them.

use skep_api::{
    Container, ContainerStatus, Job, Kind, Node, Pod, PodReplacementPolicy, RestartPolicy, well_known,
};
use skep_state::{Change, DeleteOptions, PodCounts, State, Verb};

use crate::pods::{counts_differently, dependents, total};

/// The pods of a job.
pub(super) struct Pods<'a> {
    /// Pods that have ended, or are considered failed, and are not counted yet.
    pub(super) uncounted: Vec<&'a Pod>,
    /// Pods that run or are about to.
    pub(super) active: Vec<&'a Pod>,
    /// Pods that are being deleted and have not ended.
    pub(super) terminating: Vec<&'a Pod>,
    /// Pods that have ended.
    pub(super) ended: Vec<&'a Pod>,
}

impl<'a> Pods<'a> {
    pub(super) fn of(state: &'a State, job: &'a Job) -> Self {
        let mut pods = Self {
            uncounted: Vec::new(),
            active: Vec::new(),
            terminating: Vec::new(),
            ended: Vec::new(),
        };
        let early = job.spec.replaces() == PodReplacementPolicy::TerminatingOrFailed;
        for pod in dependents::<Pod>(state, &job.metadata.uid) {
            let is_deleting = pod.metadata.is_deleting();
            if is_tracked(pod) && (has_ended(pod) || early && is_deleting) {
                pods.uncounted.push(pod);
            }
            if has_ended(pod) {
                pods.ended.push(pod);
            } else if is_deleting {
                pods.terminating.push(pod);
            } else {
                pods.active.push(pod);
            }
        }
        pods
    }

    /// The numbers of all pods and of the ended ones.
    pub(super) fn counts(&self) -> PodCounts {
        PodCounts {
            all: self.alive() + self.ended.len(),
            ended: self.ended.len(),
            ..PodCounts::default()
        }
    }

    /// The number of pods that may still run.
    pub(super) fn alive(&self) -> usize {
        self.active.len() + self.terminating.len()
    }
}

/// True until the pod's job has counted how it ended.
pub(super) fn is_tracked(pod: &Pod) -> bool {
    let mut finalizers = pod.metadata.finalizers.iter();
    finalizers.any(|finalizer| finalizer == well_known::JOB_TRACKING)
}

/// True if nothing more will be reported about the pod's containers: they have exited, or the pod was removed by force or with its
/// node.
fn has_ended(pod: &Pod) -> bool {
    let meta = &pod.metadata;
    pod.is_terminal() || meta.is_deleting() && meta.deletion_grace_period_seconds.unwrap_or(0) == 0
}

/// True if the change of a pod matters to its job.
pub(super) fn differ(before: Option<&Pod>, after: Option<&Pod>) -> bool {
    let (Some(old), Some(new)) = (before, after) else {
        return true;
    };
    counts_differently(before, after)
        || has_ended(old) != has_ended(new)
        || is_tracked(old) != is_tracked(new)
        || new.spec.restart_policy == RestartPolicy::OnFailure
            && container_failures(old) != container_failures(new)
}

/// How often containers of the pod have failed: their restarts, and the failed runs that await one.
///
/// A run that a shutdown has stopped is no failure, but a status shows that only for the last run.
pub(super) fn container_failures(pod: &Pod) -> i32 {
    let status = &pod.status;
    let statuses = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    total(statuses.map(|status| {
        let last = status.last_state.terminated.as_ref();
        let was_shut_down = status.restart_count > 0 && last.is_some_and(|run| run.reason == Node::SHUTDOWN);
        let restarts = status.restart_count - i32::from(was_shut_down);
        restarts.saturating_add(awaits_restart(pod, status).into())
    }))
}

/// True if the latest run of the container has failed. Sidecars are stopped at the pod's end, with any exit code.
fn awaits_restart(pod: &Pod, status: &ContainerStatus) -> bool {
    let state = &status.state;
    let last = status
        .last_state
        .terminated
        .as_ref()
        .filter(|_| state.waiting.is_some());
    let latest = state.terminated.as_ref().or(last);
    latest.is_some_and(|run| run.exit_code != 0 && run.reason != Node::SHUTDOWN)
        && !pod
            .spec
            .container(&status.name)
            .is_some_and(Container::is_sidecar)
}

/// The pod without the job's finalizer.
pub(super) fn released(pod: &Pod) -> Change {
    let mut pod = pod.clone();
    let finalizers = &mut pod.metadata.finalizers;
    finalizers.retain(|finalizer| finalizer != well_known::JOB_TRACKING);
    Change::update(pod)
}

/// Deletes a pod that the job no longer needs; how it ends does not count.
pub(super) fn dropped(pod: &Pod) -> Change {
    let delete = Change {
        only_if: skep_state::Precondition {
            uid: Some(pod.metadata.uid.clone()),
            revision: None,
        },
        verb: Verb::Delete {
            kind: Kind::Pod,
            key: pod.metadata.key(),
            options: DeleteOptions::default(),
        },
    };
    Change::new(Verb::All(vec![released(pod), delete]))
}
