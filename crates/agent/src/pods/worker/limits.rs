//! A pod's events and status on a node whose kernel cannot enforce one of its limits.

use skep_api::{Condition, Pod, PodStatus, node_limits::Limit};

use super::job::Job;

/// Emits an event for each limit of the container that has no effect.
pub(super) fn warn(job: &Job, name: &str) {
    let Some(container) = job.container(name) else {
        return;
    };
    let pod = &job.desired.pod;
    let engine = job.executor.health.engine();
    for limit in &engine.unenforced {
        let is_affected = match limit {
            Limit::Cpuset => job.executor.devices.grant(&pod.metadata.uid, name).own_cpus,
            Limit::Pids => limit.is_stated_by(pod),
            _ => limit.is_stated_in(&container.resources) || limit.is_stated_in(&pod.spec.resources),
        };
        if is_affected {
            job.emit_event(name, true, "LimitNotEnforced", limit.message());
        }
    }
}

/// Leaves out the `resources` of a container that does not have all of them in force. Leaving out the one limit would read as a
/// resize, which can restart the container.
pub(super) fn omit_unenforced(status: &mut PodStatus, unenforced: &[Limit]) {
    // While a resize waits, the status is the only record of the resources that the node has granted.
    if Condition::find(&status.conditions, Pod::RESIZE_PENDING).is_some() {
        return;
    }
    for container in status
        .init_container_statuses
        .iter_mut()
        .chain(&mut status.container_statuses)
    {
        container
            .resources
            .take_if(|resources| unenforced.iter().any(|limit| limit.is_stated_in(resources)));
    }
}
