//! How far a pod's startup has come: init containers, postStart hooks, and startup and readiness probes.

use skep_api::{Container, ContainerStatus, Time};

use super::{
    Desired, Observed, Role, Run,
    next::{Next, next},
    run::container_id,
    sandbox::is_present,
};

/// True if the container's postStart hook has not completed yet.
pub(super) fn hook_is_pending(observed: &Observed, container: &Container, run: &Run) -> bool {
    let has_hook = container
        .lifecycle
        .as_ref()
        .is_some_and(|lifecycle| lifecycle.post_start.is_some());
    has_hook && !observed.hooks.contains_key(&run.id) && !was_reported_running(observed, container, run)
}

fn was_reported_running(observed: &Observed, container: &Container, run: &Run) -> bool {
    let id = container_id(&run.id);
    let status = &observed.status;
    let mut statuses = status
        .container_statuses
        .iter()
        .chain(&status.init_container_statuses);
    statuses.any(|status| {
        status.name == container.name && status.container_id == id && status.state.running.is_some()
    })
}

/// The init container that is to complete next. `None` once a later container was started in the current sandbox, or all
/// are done.
pub(super) fn unfinished_init<'a>(
    desired: &'a Desired,
    observed: &Observed,
    now: Time,
) -> Option<&'a Container> {
    let mains = &desired.pod.spec.containers;
    let runs = mains
        .iter()
        .filter_map(|container| observed.latest(&container.name));
    let is_over = |container| {
        let next = next(desired, observed, container, Role::Main, now);
        matches!(next, Next::Over { .. })
    };
    if runs.into_iter().any(|run| is_present(desired, observed, run)) || mains.iter().all(is_over) {
        return None;
    }
    let is_done = |(container, role): &(&Container, Role)| {
        if role.lasts() {
            has_started(observed, container)
        } else {
            next(desired, observed, container, *role, now) == Next::Over { well: true }
        }
    };
    let mut inits = desired.init_containers();
    inits.find(|one| !is_done(one)).map(|(container, _)| container)
}

pub(super) struct ProbeState {
    pub(super) started: bool,
    pub(super) ready: bool,
}

/// True for a sidecar that runs, with its hook completed and its startup probe passed: the containers after it may start.
pub(super) fn has_started(observed: &Observed, container: &Container) -> bool {
    let Some(run) = observed.latest(&container.name).filter(|run| run.is_running()) else {
        return false;
    };
    let known = observed.status.container(&container.name);
    !observed.is_starting(&container.name)
        && !hook_is_pending(observed, container, run)
        && probe_state(observed, container, run, known, true).started
}

/// The probes' results; until there are any, the last reported ones for this run.
pub(super) fn probe_state(
    observed: &Observed,
    container: &Container,
    run: &Run,
    known: Option<&ContainerStatus>,
    running: bool,
) -> ProbeState {
    let container = run.with_probes(container);
    let probed = observed.probes.get(&run.id);
    let known = known.filter(|status| status.container_id == container_id(&run.id));
    let started = running
        && (container.startup_probe.is_none()
            || probed
                .and_then(|probed| probed.started)
                .unwrap_or_else(|| known.is_some_and(|status| status.started == Some(true))));
    let ready = started
        && (container.readiness_probe.is_none()
            || probed
                .and_then(|probed| probed.ready)
                .unwrap_or_else(|| known.is_some_and(|status| status.ready)));
    ProbeState { started, ready }
}
