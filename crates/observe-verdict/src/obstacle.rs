//! Why a pod or a workload is not ready, in the words of `skep stack services`.

use std::time::Duration;

use skep_api::{
    ContainerStatus, Kind, Object, ObjectKey, ObjectMeta, Pod, Resource, Time,
    health::Health,
    rollout,
    stack::{self, Ending},
};
use skep_state::State;

/// Fewer restarts are no crash loop.
const RESTARTS_MIN: i32 = 3;

/// A container has recovered after this time, or after twice the length of its last run.
const RECOVERY_MAX: Duration = Duration::from_mins(10);

/// The exit codes of containers that were killed or stopped, as by a reboot.
const INTERRUPTED: [i32; 3] = [137, 143, 255];

/// Why a pod is not ready.
pub fn pod_obstacle(pod: &Pod, now: Time) -> String {
    if pod.status.reason == "Evicted" {
        return format!("evicted: {}", pod.status.message.trim_end());
    }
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
pub(crate) fn workload_problem<'a>(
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

/// A container that runs between two crashes, and how it has last failed.
pub(crate) fn relapse(pod: &Pod, now: Time) -> Option<(&str, String)> {
    let containers = pod.status.container_statuses.iter();
    let mut restarted = containers.filter(|container| container.restart_count >= RESTARTS_MIN);
    restarted.find_map(|container| {
        let last = container.last_state.terminated.as_ref()?;
        let uptime = now.since(container.state.running.as_ref()?.started_at?);
        let recovery = RECOVERY_MAX.min(2 * last.finished_at?.since(last.started_at?));
        let is_crash = last.reason == "OOMKilled" || !INTERRUPTED.contains(&last.exit_code);
        let how = stack::container_failure(&container.last_state)?;
        (is_crash && uptime < recovery).then_some((container.name.as_str(), how))
    })
}

/// A pod's controller, or the Deployment above that; the pod itself without one.
pub(crate) fn workload_of(state: &State, pod: &Pod) -> (Kind, ObjectKey) {
    let controller = |meta: &ObjectMeta| {
        state
            .by_uid(&meta.controller()?.uid)
            .filter(|owner| owner.meta().namespace == meta.namespace)
    };
    let parent = controller(&pod.metadata);
    let deployment = parent
        .and_then(|parent| controller(parent.meta()))
        .filter(|owner| owner.kind() == Kind::Deployment);
    deployment
        .or(parent)
        .map_or_else(|| (Kind::Pod, pod.key()), |owner| (owner.kind(), owner.key()))
}
