//! Predicates on a service's workload and pods: stopped, finished or ended.

pub(super) use skep_api::marks::STOPPED;
use skep_api::{
    ConditionStatus, Kind, Pod,
    stack::{has_ended_for_good, is_held_back},
};

use super::inventory::Item;

/// True between [`super::running::stop`] and [`super::running::resume`], unless the workload has been scaled since.
pub(super) fn is_stopped(workload: &Item) -> bool {
    workload.annotation(STOPPED).is_some() && replicas(workload).unwrap_or(0) == 0
}

/// True if a Job has completed or failed.
pub(super) fn is_finished(workload: &Item) -> bool {
    let conditions = ["Complete", "Failed"];
    workload.id.kind == Kind::Job
        && conditions
            .iter()
            .any(|name| workload.condition(name, ConditionStatus::True).is_some())
}

/// The replicas that the document states: the decoded workload would have a default in place of `None`.
pub(super) fn replicas(workload: &Item) -> Option<u64> {
    workload.object["spec"]["replicas"].as_u64()
}

/// True if a container of the pod will not run again, though the pod stays; also for the successor of such a pod.
pub(super) fn has_ended(pod: &Item) -> bool {
    let Some(pod) = pod.get::<Pod>() else {
        return false;
    };
    let is_over = |status| has_ended_for_good(pod, status);
    !pod.is_terminal()
        && !pod.metadata.is_deleting()
        && (is_held_back(pod) || pod.status.container_statuses.iter().any(is_over))
}
