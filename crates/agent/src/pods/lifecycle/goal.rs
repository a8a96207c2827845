//! The goal of a pod: running, completed, or gone.

use std::time::Duration;

use skep_api::{PodPhase, Time};

use super::{Desired, Observed};

/// Status reason of a pod that exceeded its deadline.
pub(super) const DEADLINE_EXCEEDED: &str = "DeadlineExceeded";

/// Status reason of an evicted pod.
pub(super) const EVICTED: &str = "Evicted";

/// Status reason of a pod whose devices the node does not have.
pub(super) const REFUSED: &str = "UnexpectedAdmissionError";

/// The goal of a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// Run its containers.
    Run,
    /// Completed: the exited containers are kept for their logs.
    Ended(Cause),
    /// Remove everything.
    Gone,
}

/// Why a pod is completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// Its containers exited.
    Own,
    /// The pod exceeded its deadline.
    Deadline,
    /// The pod was evicted.
    Evicted,
    /// The node has rejected it, or does not have the requested devices.
    Refused,
}

/// Determines the goal, and requeues `plan` for when it may change with time.
pub(super) fn goal(desired: &Desired, observed: &Observed, now: Time) -> (Goal, Option<Time>) {
    if desired.ending.is_some() {
        return (Goal::Gone, None);
    }
    let status = &observed.status;
    if matches!(status.phase, PodPhase::Succeeded | PodPhase::Failed) {
        let cause = match status.reason.as_str() {
            DEADLINE_EXCEEDED => Cause::Deadline,
            EVICTED => Cause::Evicted,
            REFUSED => Cause::Refused,
            _ => Cause::Own,
        };
        return (Goal::Ended(cause), None);
    }
    if observed.evicted.is_some() {
        return (Goal::Ended(Cause::Evicted), None);
    }
    if observed.refused.is_some() || desired.rejection.is_some() {
        return (Goal::Ended(Cause::Refused), None);
    }
    let limit = desired
        .pod
        .spec
        .active_deadline_seconds
        .and_then(|secs| u64::try_from(secs).ok());
    match (limit, status.start_time) {
        (Some(limit), Some(start)) => {
            let deadline = start.plus(Duration::from_secs(limit));
            if deadline <= now {
                (Goal::Ended(Cause::Deadline), None)
            } else {
                (Goal::Run, Some(deadline))
            }
        }
        _ => (Goal::Run, None),
    }
}
