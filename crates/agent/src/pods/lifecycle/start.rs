//! Startup: volumes, address, holder, images, init containers one by one, then the others; and restarts.

use std::time::Duration;

use skep_agent_node::spec::needs_holder;
use skep_api::{Container, Time};

use super::{
    Action, Address, Desired, HOLDER, Hook, Observed, Role, Run, VolumeState, Work,
    end::{self, Ending},
    ephemeral,
    next::{Next, is_changed, next},
    plan::Plan,
    resize, restart,
    startup::{hook_is_pending, unfinished_init},
};

/// Runs of a container that are kept: the current one and the previous one, for its log and last state.
const RUNS_KEPT: usize = 2;

pub(super) fn plan(desired: &Desired, observed: &Observed, now: Time, plan: &mut Plan<'_>) {
    let volumes = plan_volumes(desired, observed, plan);
    let address = plan_address(desired, observed, plan);
    let devices = plan_devices(desired, observed, plan);
    let holder = plan_holder(desired, observed, now, address, plan);
    if plan_end_of_round(desired, observed, now, plan) {
        return;
    }
    for (container, _) in desired.containers() {
        if let Some(run) = observed.latest(&container.name).filter(|run| run.is_running()) {
            plan_running(desired, observed, now, container, run, plan);
        }
    }
    if plan_pod_resize(desired, observed, plan) {
        return;
    }
    if end::plan_sidecars_of_done(desired, observed, now, plan) {
        return remove_old_runs(observed, plan);
    }
    let mut is_turn = volumes && address && devices && holder;
    for (container, role) in due(desired, observed, now) {
        let next = next(desired, observed, container, role, now);
        let is_placed = is_turn && observed.device_obstacle(&container.name).is_none();
        advance(observed, container, &next, is_placed, plan);
        is_turn &= !holds_later_ones(observed, container, &next);
    }
    for container in &desired.pod.spec.ephemeral_containers {
        let next = next(desired, observed, container, Role::Ephemeral, now);
        let placed = volumes && holder && ephemeral::namespaces(desired, observed, container).is_ok();
        advance(observed, container, &next, placed, plan);
    }
    remove_old_runs(observed, plan);
}

/// The kubelet starts a container only after the postStart hooks of those before it, unless their start fails. Meshes rely on it.
fn holds_later_ones(observed: &Observed, container: &Container, next: &Next<'_>) -> bool {
    let has_hook = container
        .lifecycle
        .as_ref()
        .is_some_and(|lifecycle| lifecycle.post_start.is_some());
    match next {
        Next::Running(run) => hook_is_pending(observed, container, run),
        Next::Start { .. } | Next::Resume(_) | Next::Discard(_) => {
            has_hook && !observed.has_failed_to_start(&container.name)
        }
        Next::Wait { .. } | Next::Over { .. } => false,
    }
}

/// Kills the containers of a round that has ended. True until the next may begin, after the backoff of the one that has ended it.
fn plan_end_of_round(desired: &Desired, observed: &Observed, now: Time, plan: &mut Plan<'_>) -> bool {
    if !restart::is_between_rounds(desired, observed) {
        return false;
    }
    let ending = Ending {
        grace: Duration::ZERO,
        pre_stop: false,
    };
    let mut waits = end::is_starting(observed);
    for (container, role) in desired.containers().filter(|(_, role)| *role != Role::Ephemeral) {
        let name = &container.name;
        match next(desired, observed, container, role, now) {
            Next::Running(run) => {
                if end::stop(observed, now, name, run, ending, plan) {
                    plan.emit_event(
                        name,
                        false,
                        "Killing",
                        format!("Stopping container {name} to restart all containers"),
                    );
                }
            }
            Next::Wait { until, .. } => plan.requeue_at(until),
            _ => continue,
        }
        waits = true;
    }
    waits
}

/// Containers inherit the pod's limits, so this runs beside no start and no other resize. True while it runs.
fn plan_pod_resize(desired: &Desired, observed: &Observed, plan: &mut Plan<'_>) -> bool {
    let is_busy = observed
        .working
        .iter()
        .any(|work| matches!(work, Work::Resize(_)))
        || end::is_starting(observed);
    if resize::is_pod_due(desired, observed) && !is_busy {
        let running = Vec::from_iter(desired.containers().filter_map(|(container, _)| {
            Some((
                container,
                observed.latest(&container.name).filter(|run| run.is_running())?,
            ))
        }));
        let runs = running
            .iter()
            .map(|(container, run)| (container.name.clone(), run.id.clone()))
            .collect();
        if !running
            .iter()
            .any(|(container, run)| is_changed(desired, run, container))
            && plan.act(Action::ResizePod { runs })
        {
            return true;
        }
    }
    observed.working.contains(&Work::ResizePod)
}

/// The containers that should run now: the next init container and the sidecars before it, or all long-running ones.
fn due<'a>(desired: &'a Desired, observed: &Observed, now: Time) -> Vec<(&'a Container, Role)> {
    match unfinished_init(desired, observed, now) {
        Some(waited_for) => {
            let before = desired
                .init_containers()
                .take_while(|(container, _)| container.name != waited_for.name);
            let sidecars = before.filter(|(_, role)| role.lasts());
            sidecars
                .chain(
                    desired
                        .init_containers()
                        .filter(|(one, _)| one.name == waited_for.name),
                )
                .collect()
        }
        None => desired.containers().filter(|(_, role)| role.lasts()).collect(),
    }
}

/// True if the volumes allow containers to start; an update does not delay them.
fn plan_volumes(desired: &Desired, observed: &Observed, plan: &mut Plan<'_>) -> bool {
    match observed.volumes {
        VolumeState::Ready { sources } if sources == desired.sources => true,
        VolumeState::Ready { .. } => {
            plan.act(Action::SetUpVolumes);
            true
        }
        VolumeState::Absent | VolumeState::Unknown => {
            plan.act(Action::SetUpVolumes);
            false
        }
    }
}

fn plan_address(desired: &Desired, observed: &Observed, plan: &mut Plan<'_>) -> bool {
    if desired.pod.spec.host_network || observed.address != Address::None {
        return true;
    }
    plan.act(Action::TakeAddress);
    false
}

fn plan_devices(desired: &Desired, observed: &Observed, plan: &mut Plan<'_>) -> bool {
    if desired.wants.is_empty() || observed.devices.is_some() {
        return true;
    }
    plan.act(Action::TakeDevices);
    false
}

/// Containers that share a dead holder's namespaces have lost their network: they are stopped before a new holder is
/// started.
fn plan_holder(
    desired: &Desired,
    observed: &Observed,
    now: Time,
    address: bool,
    plan: &mut Plan<'_>,
) -> bool {
    let wanted = needs_holder(&desired.pod) || ephemeral::wants_holder(desired, observed);
    if !wanted || owns_its_namespaces(desired, observed) {
        return true;
    }
    if observed.holder.as_ref().is_some_and(Run::is_running) {
        return !observed.is_starting(HOLDER);
    }
    let is_lost = observed.holder.as_ref().is_none_or(Run::is_over);
    let stranded: Vec<_> = observed
        .all_runs()
        .filter(|(_, run)| is_lost && run.is_running())
        .collect();
    if !stranded.is_empty() {
        let mut any = false;
        for (name, run) in stranded {
            let ending = Ending {
                grace: ephemeral::grace(desired, name, desired.grace()),
                pre_stop: true,
            };
            any |= end::stop(observed, now, name, run, ending, plan);
        }
        if any {
            let message = "Pod sandbox changed, it will be killed and re-created.".to_owned();
            plan.emit_event("", false, "SandboxChanged", message);
        }
        return false;
    }
    match &observed.holder {
        Some(run) if run.is_over() => drop(plan.act(Action::Remove { id: run.id.clone() })),
        _ if address => drop(plan.act(Action::StartHolder)),
        _ => {}
    }
    false
}

/// True for a container without a holder, from an older version that created fewer holders: it keeps running, and its next
/// run gets one.
fn owns_its_namespaces(desired: &Desired, observed: &Observed) -> bool {
    let mut lasting = desired.containers().filter(|(_, role)| role.lasts());
    let only = lasting.next().filter(|_| lasting.next().is_none());
    let run = only.and_then(|(container, _)| observed.latest(&container.name));
    observed.holder.is_none() && run.is_some_and(|run| run.is_running() && run.sandbox.is_empty())
}

/// Stops a running container that has to be replaced, and runs its postStart hook.
fn plan_running(
    desired: &Desired,
    observed: &Observed,
    now: Time,
    container: &Container,
    run: &Run,
    plan: &mut Plan<'_>,
) {
    let name = &container.name;
    let mut ending = Ending {
        grace: desired.grace(),
        pre_stop: true,
    };
    let failed = observed.probes.get(&run.id).and_then(|probed| probed.failed);
    let why = if is_changed(desired, run, container) {
        format!("Container {name} definition changed, will be restarted")
    } else if observed.has_lost_device(name, run) {
        ending.grace = observed.attachments[name]
            .grace
            .map_or(ending.grace, |most| most.min(ending.grace));
        format!("Container {name} has lost a device, and will be restarted with it")
    } else if let Some(probe) = failed {
        ending.grace = probe_grace(container, probe).unwrap_or(ending.grace);
        format!("Container {name} failed {probe} probe, will be restarted")
    } else if let Some(Hook::Failed(_)) = observed.hooks.get(&run.id) {
        "FailedPostStartHook".to_owned()
    } else {
        if hook_is_pending(observed, container, run) && !observed.is_starting(name) {
            plan.act(Action::PostStart {
                container: name.clone(),
                id: run.id.clone(),
            });
        }
        if resize::is_due(run, container) && !resize::is_pod_due(desired, observed) {
            plan.act(Action::Resize {
                container: name.clone(),
                id: run.id.clone(),
            });
        }
        return;
    };
    if end::stop(observed, now, name, run, ending, plan) {
        plan.emit_event(name, false, "Killing", why);
    }
}

fn probe_grace(container: &Container, probe: &str) -> Option<Duration> {
    let probe = if probe == "startup" {
        &container.startup_probe
    } else {
        &container.liveness_probe
    };
    let seconds = probe.as_ref()?.termination_grace_period_seconds?;
    Some(skep_agent_node::clock::seconds(seconds))
}

fn advance(observed: &Observed, container: &Container, next: &Next<'_>, placed: bool, plan: &mut Plan<'_>) {
    let name = container.name.clone();
    match *next {
        Next::Start { attempt, crashes } => {
            if observed
                .images
                .get(&name)
                .is_none_or(|image| image.attempt != attempt)
            {
                plan.act(Action::EnsureImage {
                    container: name,
                    attempt,
                });
            } else if placed {
                plan.act(Action::Start {
                    container: name,
                    attempt,
                    crashes,
                });
            }
        }
        Next::Wait { until, .. } => plan.requeue_at(until),
        Next::Discard(run) => drop(plan.act(Action::Remove { id: run.id.clone() })),
        Next::Resume(run) if placed => {
            plan.act(Action::Resume {
                container: name,
                id: run.id.clone(),
            });
        }
        Next::Resume(_) | Next::Running(_) | Next::Over { .. } => {}
    }
}

fn remove_old_runs(observed: &Observed, plan: &mut Plan<'_>) {
    for runs in observed.runs.values() {
        for run in runs.iter().rev().skip(RUNS_KEPT).filter(|run| run.is_over()) {
            plan.act(Action::Remove { id: run.id.clone() });
        }
    }
}
