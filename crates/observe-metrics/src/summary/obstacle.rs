//! Why a pod or a workload is not ready, in the words of `skep stack services`.

use skep_api::{
    ContainerStatus, Object, Pod, Resource, Time,
    health::Health,
    rollout,
    stack::{self, Ending},
};
use skep_state::State;

/// Why a pod is not ready.
pub fn pod_obstacle(pod: &Pod, now: Time) -> String {
    if let Some(Ending::Failed(how)) = Ending::of(pod) {
        return how;
    }
    let status = &pod.status;
    let containers = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    let has_several = containers.clone().nth(1).is_some();
    let of_container = |container: &ContainerStatus| {
        let why = stack::obstacle(pod, Some(container), now)?;
        Some(if has_several {
            format!("container {}: {why}", container.name)
        } else {
            why
        })
    };
    stack::obstacle(pod, None, now)
        .or_else(|| {
            containers
                .filter(|container| !container.ready)
                .find_map(of_container)
        })
        .unwrap_or_else(|| rollout::problem(pod))
}

/// One of a workload's pods that are not ready.
pub fn unready_pod<'a>(state: &'a State, workload: &Object) -> Option<&'a Pod> {
    let children = || state.owned_by(&workload.meta().uid);
    let descendants = children().chain(children().flat_map(|child| state.owned_by(&child.meta().uid)));
    descendants
        .filter_map(|one| Pod::from_object(one))
        .find(|pod| !pod.is_ready() && !pod.metadata.is_deleting())
}

/// The problem of a failing workload, and the pod that shows it.
pub(super) fn workload_problem<'a>(
    state: &'a State,
    workload: &Object,
    now: Time,
) -> (String, Option<&'a Pod>) {
    let (available, wanted) = workload.availability().unwrap_or_default();
    let rollout = if workload.health() == Health::Failed && workload.ending().is_none() {
        "its rollout has failed; "
    } else {
        ""
    };
    let pod = unready_pod(state, workload);
    let why =
        String::from_iter(pod.map(|pod| format!("; {}: {}", pod.metadata.name, pod_obstacle(pod, now))));
    (
        format!("{rollout}{available} of {wanted} pods are available{why}"),
        pod,
    )
}
