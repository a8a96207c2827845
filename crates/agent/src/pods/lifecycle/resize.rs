//! In-place resize: how the resources of a run differ from those that the node has granted to its container.

use skep_api::{Condition, ConditionStatus, Container, Pod, ResizeRestartPolicy, ResourceRequirements, Time};

use super::{Desired, Observed, Run, Work, run::container_id};

/// The resources of a run from before the agent's start: as reported for it, else as it was created. An older agent did neither,
/// and its pods could not be resized.
pub(crate) fn adopted_resources(
    desired: &Desired,
    container: &str,
    run: &Run,
) -> Option<ResourceRequirements> {
    let status = desired.pod.status.container(container);
    let status = status
        .filter(|status| status.container_id == container_id(&run.id) && status.state.running.is_some());
    let reported = status.and_then(|status| status.resources.as_deref());
    let stated = desired
        .pod
        .spec
        .container(container)
        .map(|container| &container.resources);
    reported.or(run.resources.as_ref()).or(stated).cloned()
}

/// The pod's own resources when its worker begins: as reported, else as stated.
pub(crate) fn adopted_pod_resources(pod: &Pod) -> Option<Box<ResourceRequirements>> {
    let stated = &pod.spec.resources;
    (*stated != ResourceRequirements::default()).then(|| {
        pod.status
            .resources
            .clone()
            .unwrap_or_else(|| Box::new(stated.clone()))
    })
}

/// True if the pod's own resources are not in force.
pub(super) fn is_pod_due(desired: &Desired, observed: &Observed) -> bool {
    observed
        .resources
        .as_deref()
        .is_some_and(|own| *own != desired.pod.spec.resources)
}

/// True if the run has other resources than its container.
pub(super) fn is_due(run: &Run, container: &Container) -> bool {
    run.resources
        .as_ref()
        .is_some_and(|own| *own != container.resources)
}

/// True if they differ in a resource whose policy is `RestartContainer`.
pub(super) fn needs_restart(run: &Run, container: &Container) -> bool {
    let (Some(own), wanted) = (&run.resources, &container.resources) else {
        return false;
    };
    let differs = |name: &str| {
        own.requests.get(name) != wanted.requests.get(name) || own.limits.get(name) != wanted.limits.get(name)
    };
    let mut policies = container.resize_policy.iter();
    policies.any(|policy| {
        policy.restart_policy == ResizeRestartPolicy::RestartContainer && differs(&policy.resource_name)
    })
}

/// The resources for a container's status; `None` for one without any.
pub(super) fn actual(observed: &Observed, container: &Container) -> Option<ResourceRequirements> {
    let run = observed.latest(&container.name).filter(|run| run.is_running());
    let actual = run
        .and_then(|run| run.resources.as_ref())
        .unwrap_or(&container.resources);
    (*actual != ResourceRequirements::default()).then(|| actual.clone())
}

/// PodResizePending and PodResizeInProgress, while they hold.
pub(super) fn conditions(desired: &Desired, observed: &Observed, now: Time) -> Vec<Condition> {
    let condition = |name: &str, reason: &str, message: &str| {
        let known = Condition::find(&observed.status.conditions, name);
        Condition {
            last_transition_time: known
                .and_then(|known| known.last_transition_time)
                .or(Some(now.whole_secs())),
            ..Condition::new(name, ConditionStatus::True, reason, message)
        }
    };
    let due: Vec<&Run> = desired
        .pod
        .spec
        .lasting_containers()
        .filter_map(|container| {
            observed
                .latest(&container.name)
                .filter(|run| run.is_running() && is_due(run, container))
        })
        .collect();
    let failure = due
        .iter()
        .find_map(|run| observed.failed.get(&Work::Resize(run.id.clone())))
        .or(observed.failed.get(&Work::ResizePod));
    let (reason, message) = failure.map_or(("", ""), |failure| ("Error", &failure.message));
    let in_progress = (!due.is_empty() || is_pod_due(desired, observed))
        .then(|| condition(Pod::RESIZE_IN_PROGRESS, reason, message));
    let pending = desired.resize_pending.as_ref();
    let pending = pending.map(|why| condition(Pod::RESIZE_PENDING, &why.reason, &why.message));
    pending.into_iter().chain(in_progress).collect()
}
