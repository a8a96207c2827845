//! Predicates on a service's workload and pods: stopped, finished or ended.

pub use skep_api::marks::STOPPED;
use skep_api::{
    Kind, Pod,
    stack::{SERVICE, container_failure, has_ended_for_good, is_held_back},
};

use crate::Item;

/// True from `skep stack stop` to the next start, unless the workload has been scaled since.
pub fn is_stopped(workload: &Item) -> bool {
    workload.annotation(STOPPED).is_some() && replicas(workload).unwrap_or(0) == 0
}

/// True if a Job has completed or failed.
pub fn is_finished(workload: &Item) -> bool {
    workload.id.kind == Kind::Job && (workload.has_completed() || workload.has_failed())
}

/// The replicas that the document states: the decoded workload would have a default in place of `None`.
pub fn replicas(workload: &Item) -> Option<u64> {
    workload.object.pointer("/spec/replicas")?.as_u64()
}

/// True if a container of the pod will not run again, though the pod stays; also for the successor of such a pod.
pub fn has_ended(pod: &Item) -> bool {
    let Some(pod) = pod.get::<Pod>() else {
        return false;
    };
    let is_over = |status| has_ended_for_good(pod, status);
    !pod.is_terminal()
        && !pod.metadata.is_deleting()
        && (is_held_back(pod) || pod.status.container_statuses.iter().any(is_over))
}

/// The pods of a workload among these objects.
pub fn pods_of<'a>(workload: &Item, objects: &'a [Item]) -> impl Iterator<Item = &'a Item> {
    let is_own = |item: &&Item| item.id.kind == Kind::Pod && item.label(SERVICE) == Some(&workload.id.name);
    objects.iter().filter(is_own)
}

/// True if a service has run to its end without an error.
pub fn has_completed(workload: &Item, pods: &[&Item]) -> bool {
    let statuses = pods.iter().filter_map(|pod| pod.get::<Pod>());
    let mut statuses = statuses.flat_map(|pod| &pod.status.container_statuses);
    let has_pods_completed = !pods.is_empty()
        && pods.iter().all(|pod| has_ended(pod))
        && statuses
            .all(|status| status.state.running.is_none() && container_failure(&status.state).is_none());
    workload.has_completed() || has_pods_completed
}
