//! Computes a container's status, in Kubernetes' terms.

use skep_agent_runtime::RunState;
use skep_api::{
    Container, ContainerState, ContainerStateRunning, ContainerStateTerminated, ContainerStateWaiting,
    ContainerStatus, Node, RecursiveReadOnly, Time, VolumeMount, VolumeMountStatus,
};
use skep_proto::pod_messages;

use super::{
    Desired, Failure, NO_DEVICES, Observed, Role, Run, Work, backoff, ephemeral,
    goal::Goal,
    next::{Next, ended_for_good, is_changed, is_resumed, next},
    plan::Plan,
    resize, restart,
    run::container_id,
    startup::{self, probe_state},
};

/// Computes the status; requeues `plan` for when it will change with time.
pub(super) fn container_status(
    desired: &Desired,
    observed: &Observed,
    container: &Container,
    role: Role,
    goal: Goal,
    now: Time,
    plan: &mut Plan<'_>,
) -> ContainerStatus {
    let devices = observed.devices.as_ref();
    ContainerStatus {
        allocated_resources_status: devices.map_or_default(|devices| devices.status(&container.name)),
        allocated_resources: container.resources.requests.clone(),
        resources: resize::actual(observed, container).map(Box::new),
        volume_mounts: container.volume_mounts.iter().map(mount_status).collect(),
        stop_signal: container
            .lifecycle
            .as_ref()
            .and_then(|lifecycle| lifecycle.stop_signal.clone()),
        ..of_runs(desired, observed, container, role, goal, now, plan)
    }
}

fn mount_status(mount: &VolumeMount) -> VolumeMountStatus {
    let is_recursive = mount.recursive_read_only == Some(RecursiveReadOnly::Enabled);
    VolumeMountStatus {
        name: mount.name.clone(),
        mount_path: mount.mount_path.clone(),
        read_only: mount.read_only,
        recursive_read_only: mount.read_only.then_some(if is_recursive {
            RecursiveReadOnly::Enabled
        } else {
            RecursiveReadOnly::Disabled
        }),
    }
}

fn of_runs(
    desired: &Desired,
    observed: &Observed,
    container: &Container,
    role: Role,
    goal: Goal,
    now: Time,
    plan: &mut Plan<'_>,
) -> ContainerStatus {
    let known = observed.status.container(&container.name);
    let Some(run) = observed.latest_started(&container.name) else {
        return without_run(desired, observed, container, role, goal, now, known, plan);
    };
    let mut state = state(desired, observed, container, role, goal, now, run, plan);
    if let (Some(ended), Some(evicted)) = (&mut state.terminated, &observed.evicted)
        && ended.exit_code != 0
        && ended.message.is_empty()
    {
        // Otherwise its exit code would be all that a user is shown.
        ended.message = format!("evicted: {}", evicted.message.trim_end());
    }
    let before = if state.waiting.is_some() && run.is_over() {
        Some(run)
    } else {
        previous(observed, container)
    };
    let last_state = before.map_or_else(|| lasting(known, run), |run| terminated(run, now));
    let up = probe_state(observed, container, run, known, state.running.is_some());
    ContainerStatus {
        name: container.name.clone(),
        ready: if role.lasts() {
            up.ready && !is_doomed(desired, observed, container, goal, run)
        } else {
            role.is_init()
                && !run.was_suspended
                && state.terminated.as_ref().is_some_and(|t| t.exit_code == 0)
        },
        started: Some(up.started),
        state,
        last_state,
        // The newest run may have been removed.
        restart_count: i32::try_from(run.attempt)
            .unwrap_or(i32::MAX)
            .max(known.map_or(0, |status| status.restart_count)),
        image: container.image.clone(),
        image_id: run.image_id.clone(),
        user: run.user.clone().or_else(|| {
            known
                .filter(|status| status.container_id == container_id(&run.id))?
                .user
                .clone()
        }),
        container_id: container_id(&run.id),
        ..ContainerStatus::default()
    }
}

/// True if the run's process is dead, or its restart is decided. The engine may take long to report its end, or hang.
///
/// A pod that ends as a whole stays ready by its probes: its endpoints are still `serving`. So does a run that is being replaced
/// for a changed spec, as under a kubelet, unless stopping it has failed.
fn is_doomed(desired: &Desired, observed: &Observed, container: &Container, goal: Goal, run: &Run) -> bool {
    let has_failed = observed
        .probes
        .get(&run.id)
        .is_some_and(|probed| probed.failed.is_some());
    let is_stopped = observed.stopping.contains_key(&run.id) && !is_changed(desired, run, container)
        || observed.failed.contains_key(&Work::Stop(run.id.clone()));
    let goes_on = goal == Goal::Run && desired.suspension.is_none();
    observed.dead.contains(&run.id) || goes_on && (has_failed || is_stopped)
}

#[expect(
    clippy::too_many_arguments,
    reason = "the parts of one question, asked in one place"
)]
fn state(
    desired: &Desired,
    observed: &Observed,
    container: &Container,
    role: Role,
    goal: Goal,
    now: Time,
    run: &Run,
    plan: &mut Plan<'_>,
) -> ContainerState {
    match &run.state {
        RunState::Created => waiting(why_waiting(desired, observed, container, role, now, plan)),
        RunState::Running { .. } if observed.is_starting(&container.name) => {
            waiting(why_waiting(desired, observed, container, role, now, plan))
        }
        RunState::Running { .. } if role.lasts() && startup::hook_is_pending(observed, container, run) => {
            waiting(reason("ContainerCreating", ""))
        }
        RunState::Running { started } => ContainerState {
            running: Some(ContainerStateRunning {
                started_at: Some(started.whole_secs()),
            }),
            ..ContainerState::default()
        },
        RunState::Exited { .. } if goal != Goal::Run => terminated(run, now),
        RunState::Exited {
            started,
            finished,
            message,
            ..
        } => match next(desired, observed, container, role, now) {
            Next::Wait { .. } if started.is_none() && now.since(*finished) < backoff::FRESH => {
                plan.requeue_at(finished.plus(backoff::FRESH));
                waiting(reason("RunContainerError", message))
            }
            Next::Wait { crashes, .. } => waiting(crash_loop(desired, container, crashes)),
            Next::Start { .. } | Next::Resume(_) | Next::Discard(_) => {
                match blocked(observed, container, now, plan) {
                    Some(why) => waiting(why),
                    // A reported end would be final.
                    None if run.was_suspended => waiting(reason(Node::SHUTDOWN, "")),
                    None if run.round < restart::round(desired, observed) => {
                        waiting(reason(restart::RESTARTING_ALL, ""))
                    }
                    None if is_resumed(desired, container, run)
                        || observed.has_lost_device(&container.name, run) =>
                    {
                        waiting(reason("ContainerCreating", ""))
                    }
                    None => terminated(run, now),
                }
            }
            _ => terminated(run, now),
        },
    }
}

#[expect(
    clippy::too_many_arguments,
    reason = "the parts of one question, asked in one place"
)]
fn without_run(
    desired: &Desired,
    observed: &Observed,
    container: &Container,
    role: Role,
    goal: Goal,
    now: Time,
    known: Option<&ContainerStatus>,
    plan: &mut Plan<'_>,
) -> ContainerStatus {
    if let Some(status) = known.filter(|status| role == Role::Ephemeral && !status.container_id.is_empty()) {
        return ephemeral::removed(status);
    }
    let lasts = known.filter(|status| match goal {
        // The run of an init container may be removed once the others have started; it succeeded then.
        Goal::Run if ended_for_good(desired, observed, container).is_some() => true,
        Goal::Run => status.state.terminated.is_some() && !role.lasts() && !is_due(desired, observed, now),
        Goal::Ended(_) | Goal::Gone => status.state.running.is_none(),
    });
    if let Some(status) = lasts {
        return status.clone();
    }
    let why = match goal {
        Goal::Run => why_waiting(desired, observed, container, role, now, plan),
        _ => reason(not_started(desired), ""),
    };
    ContainerStatus {
        name: container.name.clone(),
        state: waiting(why),
        last_state: known.map_or_default(last_of),
        ready: false,
        restart_count: known.map_or(0, |status| status.restart_count),
        image: container.image.clone(),
        image_id: String::new(),
        container_id: known.map_or_default(|status| status.container_id.clone()),
        started: Some(false),
        ..ContainerStatus::default()
    }
}

fn is_due(desired: &Desired, observed: &Observed, now: Time) -> bool {
    startup::unfinished_init(desired, observed, now).is_some()
}

fn last_of(status: &ContainerStatus) -> ContainerState {
    if status.state.terminated.is_some() {
        status.state.clone()
    } else {
        status.last_state.clone()
    }
}

/// The reported last state, if its run no longer exists.
fn lasting(known: Option<&ContainerStatus>, run: &Run) -> ContainerState {
    match known {
        Some(status) if status.container_id == container_id(&run.id) => status.last_state.clone(),
        Some(status) if !status.container_id.is_empty() => last_of(status),
        _ => ContainerState::default(),
    }
}

fn previous<'a>(observed: &'a Observed, container: &Container) -> Option<&'a Run> {
    let mut runs = observed.started(&container.name).rev();
    runs.nth(1).filter(|run| run.is_over())
}

fn why_waiting(
    desired: &Desired,
    observed: &Observed,
    container: &Container,
    role: Role,
    now: Time,
    plan: &mut Plan<'_>,
) -> ContainerStateWaiting {
    if let Some(why) = blocked(observed, container, now, plan) {
        return why;
    }
    if role == Role::Ephemeral
        && let Err(why) = ephemeral::namespaces(desired, observed, container)
    {
        return reason("ContainerCreating", &why);
    }
    let of_pod = [Work::Volumes, Work::Address, Work::Devices, Work::Holder];
    let failure = of_pod
        .iter()
        .find_map(|work| observed.failed.get(work))
        .filter(|failure| failure.count > 0);
    reason(
        not_started(desired),
        failure.map_or("", |failure| &failure.message),
    )
}

/// The reason of a container that has not started, if nothing is wrong with it.
fn not_started(desired: &Desired) -> &'static str {
    if desired.pod.spec.init_containers.is_empty() {
        "ContainerCreating"
    } else {
        "PodInitializing"
    }
}

/// Why the next run cannot be started, if something has failed.
fn blocked(
    observed: &Observed,
    container: &Container,
    now: Time,
    plan: &mut Plan<'_>,
) -> Option<ContainerStateWaiting> {
    if let Some(why) = observed.device_obstacle(&container.name) {
        return Some(reason(NO_DEVICES, why));
    }
    let failed = |work| observed.failed.get(&work).filter(|failure| failure.count > 0);
    if let Some(failure) = failed(Work::Image(container.name.clone())) {
        return Some(image_failure(container, failure, now, plan));
    }
    let failure = failed(Work::Start(container.name.clone()))?;
    Some(reason(failure.reason, &failure.message))
}

fn image_failure(
    container: &Container,
    failure: &Failure,
    now: Time,
    plan: &mut Plan<'_>,
) -> ContainerStateWaiting {
    let shown_until = failure.at.plus(backoff::FRESH);
    if failure.reason != "ErrImagePull" || now < shown_until {
        plan.requeue_at(shown_until);
        return reason(failure.reason, &failure.message);
    }
    reason(
        "ImagePullBackOff",
        &pod_messages::pull_back_off(&container.image, &failure.message),
    )
}

fn crash_loop(desired: &Desired, container: &Container, crashes: u32) -> ContainerStateWaiting {
    let meta = &desired.pod.metadata;
    let back_off = pod_messages::back_off(backoff::restart(crashes));
    let message = format!(
        "{back_off} restarting failed container={} pod={}_{}({})",
        container.name, meta.name, meta.namespace, meta.uid
    );
    reason("CrashLoopBackOff", &message)
}

fn reason(reason: &str, message: &str) -> ContainerStateWaiting {
    ContainerStateWaiting {
        reason: reason.to_owned(),
        message: message.to_owned(),
    }
}

fn waiting(why: ContainerStateWaiting) -> ContainerState {
    ContainerState {
        waiting: Some(why),
        ..ContainerState::default()
    }
}

/// How a run ended; empty if it has not.
fn terminated(run: &Run, now: Time) -> ContainerState {
    let RunState::Exited {
        code,
        oom_killed,
        message,
        started,
        finished,
    } = &run.state
    else {
        return ContainerState::default();
    };
    let reason = match code {
        _ if *oom_killed => "OOMKilled",
        _ if started.is_none() => "StartError",
        _ if run.was_suspended => Node::SHUTDOWN,
        0 => "Completed",
        _ => "Error",
    };
    let words = if run.termination_message.is_empty() {
        message
    } else {
        &run.termination_message
    };
    let finished = (*finished).min(now);
    ContainerState {
        terminated: Some(Box::new(ContainerStateTerminated {
            exit_code: *code,
            signal: 0,
            reason: reason.to_owned(),
            message: words.clone(),
            started_at: Some(started.unwrap_or(finished).whole_secs()),
            finished_at: Some(finished.whole_secs()),
            container_id: container_id(&run.id),
        })),
        ..ContainerState::default()
    }
}
