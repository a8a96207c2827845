//! Termination: stops containers, then removes everything; for a completed pod, keeps what its logs need.

use std::time::Duration;

use skep_api::{Container, Time};

use super::{
    Action, Address, Desired, Observed, Role, Run, VolumeState, Work, ephemeral,
    next::{Next, next},
    plan::Plan,
};

/// Minimum grace period for a sidecar, however long the others took.
const SIDECAR_GRACE_MIN: Duration = Duration::from_secs(2);

/// The deadline of a stop is taken a moment after its plan. Within this time it has not moved, and there is no second signal.
const DEADLINE_TOLERANCE: Duration = Duration::from_millis(500);

/// How a container is stopped.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ending {
    pub(super) grace: Duration,
    pub(super) pre_stop: bool,
}

/// For a completed pod: stops running containers and releases the address. Exited containers and volumes stay until the pod
/// is deleted.
pub(super) fn plan_ended(desired: &Desired, observed: &Observed, now: Time, plan: &mut Plan<'_>) {
    if stop_all(desired, observed, now, plan) || is_starting(observed) {
        return;
    }
    if let Some(holder) = &observed.holder {
        plan.act(Action::Remove {
            id: holder.id.clone(),
        });
    } else if observed.address != Address::None {
        plan.act(Action::FreeAddress);
    }
    free_devices(observed, plan);
}

/// For a suspended pod: stops running containers, and then removes the holder. Everything else stays for the next start.
pub(super) fn plan_suspended(desired: &Desired, observed: &Observed, now: Time, plan: &mut Plan<'_>) {
    if stop_all(desired, observed, now, plan) || is_starting(observed) {
        return;
    }
    if let Some(holder) = &observed.holder {
        plan.act(Action::Remove {
            id: holder.id.clone(),
        });
    }
}

/// For a deleted pod: stops running containers, then removes containers, volumes and address. Also for evicted pods, whose
/// resources the node needs; their status has been reported by then.
pub(super) fn plan_gone(desired: &Desired, observed: &Observed, now: Time, plan: &mut Plan<'_>) {
    if stop_all(desired, observed, now, plan) || is_starting(observed) {
        return;
    }
    let mut left = false;
    for (_, run) in observed.all_runs() {
        left = true;
        plan.act(Action::Remove { id: run.id.clone() });
    }
    if left {
        return;
    }
    if observed.volumes != VolumeState::Absent {
        plan.act(Action::TearDownVolumes);
    }
    if observed.address != Address::None {
        plan.act(Action::FreeAddress);
    }
    free_devices(observed, plan);
}

fn free_devices(observed: &Observed, plan: &mut Plan<'_>) {
    if observed.devices.is_some() {
        plan.act(Action::FreeDevices);
    }
}

/// Plans to stop a running container; true if that is new. The deadline of a stop in progress can only be shortened.
pub(super) fn stop(
    observed: &Observed,
    now: Time,
    container: &str,
    run: &Run,
    ending: Ending,
    plan: &mut Plan<'_>,
) -> bool {
    let Ending { grace, pre_stop } = ending;
    let action = |pre_stop| Action::Stop {
        container: container.to_owned(),
        id: run.id.clone(),
        grace,
        pre_stop,
    };
    match observed.stopping.get(&run.id) {
        None => plan.act(action(pre_stop)),
        Some(killed_at) if *killed_at > now.plus(grace).plus(DEADLINE_TOLERANCE) => {
            plan.force(action(false));
            false
        }
        Some(_) => false,
    }
}

/// True while a container (other than the holder) runs.
fn stop_all(desired: &Desired, observed: &Observed, now: Time, plan: &mut Plan<'_>) -> bool {
    let urgent = observed.evicted.as_ref().and_then(|evicted| evicted.grace);
    let grace = desired.grace();
    let ending = Ending {
        grace: urgent.map_or(grace, |urgent| urgent.min(grace)),
        pre_stop: true,
    };
    begin_sidecar_hooks(desired, observed, ending.grace, plan);
    let mut running = false;
    for (name, runs) in observed
        .runs
        .iter()
        .filter(|(name, _)| !is_sidecar(desired, name))
    {
        for run in runs.iter().filter(|run| run.is_running()) {
            running = true;
            let grace = ephemeral::grace(desired, name, ending.grace);
            end_one(observed, now, name, run, Ending { grace, ..ending }, plan);
        }
    }
    running || stop_last_sidecar(desired, observed, now, ending, plan)
}

fn end_one(observed: &Observed, now: Time, name: &str, run: &Run, ending: Ending, plan: &mut Plan<'_>) {
    if stop(observed, now, name, run, ending, plan) {
        plan.emit_event(name, false, "Killing", format!("Stopping container {name}"));
    }
}

fn is_sidecar(desired: &Desired, name: &str) -> bool {
    let mut inits = desired.init_containers();
    inits.any(|(container, role)| role == Role::Sidecar && container.name == name)
}

/// The running sidecars, the last one first.
fn running_sidecars<'a>(
    desired: &'a Desired,
    observed: &'a Observed,
) -> impl Iterator<Item = (&'a Container, &'a Run)> {
    let sidecars = desired.init_containers().rev().filter(|(_, role)| role.lasts());
    sidecars.filter_map(|(container, _)| {
        let run = observed.latest(&container.name).filter(|run| run.is_running())?;
        Some((container, run))
    })
}

/// The kubelet runs the hooks of sidecars as soon as the pod ends: a proxy then drains while the other containers stop. A suspension
/// can be called off, so there a hook waits for its container's turn.
fn has_early_hook(desired: &Desired, container: &Container, grace: Duration) -> bool {
    let has_hook = container
        .lifecycle
        .as_ref()
        .is_some_and(|lifecycle| lifecycle.pre_stop.is_some());
    has_hook && desired.suspension.is_none() && !grace.is_zero()
}

fn begin_sidecar_hooks(desired: &Desired, observed: &Observed, grace: Duration, plan: &mut Plan<'_>) {
    for (container, run) in running_sidecars(desired, observed) {
        let has_begun = observed.pre_stops.contains_key(&run.id) || observed.stopping.contains_key(&run.id);
        if has_early_hook(desired, container, grace) && !has_begun {
            plan.act(Action::PreStop {
                container: container.name.clone(),
                id: run.id.clone(),
                grace,
            });
        }
    }
}

/// Stops sidecars one after the other, the last one first, within the pod's remaining grace period; true while one runs.
fn stop_last_sidecar(
    desired: &Desired,
    observed: &Observed,
    now: Time,
    ending: Ending,
    plan: &mut Plan<'_>,
) -> bool {
    let Some((container, run)) = running_sidecars(desired, observed).next() else {
        return false;
    };
    let hook_began = observed.pre_stops.get(&run.id);
    let deadlines = [
        desired.pod.metadata.deletion_timestamp,
        desired
            .suspension
            .map(|suspension| suspension.since.plus(desired.grace())),
        hook_began.map(|began| began.plus(ending.grace)),
    ];
    let deadline = deadlines.into_iter().flatten().min();
    let awaits_hook = match hook_began {
        None => has_early_hook(desired, container, ending.grace) && !observed.stopping.contains_key(&run.id),
        Some(_) => observed.working.contains(&Work::PreStop(run.id.clone())) && deadline > Some(now),
    };
    if awaits_hook {
        plan.requeue_at(deadline.unwrap_or(now));
        return true;
    }
    let left = deadline.map_or(ending.grace, |deadline| {
        deadline.since(now).max(SIDECAR_GRACE_MIN)
    });
    let ending = Ending {
        grace: ending.grace.min(left),
        pre_stop: hook_began.is_none(),
    };
    end_one(observed, now, &container.name, run, ending, plan);
    true
}

/// Stops the sidecars once all other containers are done for good; true if they are.
pub(super) fn plan_sidecars_of_done(
    desired: &Desired,
    observed: &Observed,
    now: Time,
    plan: &mut Plan<'_>,
) -> bool {
    let mut mains = desired.containers().filter(|(_, role)| *role == Role::Main);
    let has_sidecars = desired.init_containers().any(|(_, role)| role.lasts());
    let over = |container| {
        matches!(
            next(desired, observed, container, Role::Main, now),
            Next::Over { .. }
        )
    };
    if !has_sidecars || !mains.all(|(container, _)| over(container)) {
        return false;
    }
    let ending = Ending {
        grace: desired.grace(),
        pre_stop: true,
    };
    begin_sidecar_hooks(desired, observed, ending.grace, plan);
    stop_last_sidecar(desired, observed, now, ending, plan);
    true
}

/// True while an action is running that may create something.
pub(super) fn is_starting(observed: &Observed) -> bool {
    observed
        .working
        .iter()
        .any(|work| matches!(work, Work::Start(_) | Work::Holder | Work::Volumes))
}
