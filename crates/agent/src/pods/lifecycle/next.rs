//! The next action for a container of a running pod.

use skep_agent_runtime::RunState;
use skep_api::{
    Container, Time,
    stack::{ContainerOptions, Restart},
};

use super::{
    Desired, Observed, Role, Run, backoff, resize,
    restart::{ends_round, exit_code, is_between_rounds, is_restarted, round},
    sandbox::{is_present, was_cut_off},
};

/// The next action for a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Next<'a> {
    /// Start it.
    Start {
        /// Number of the run.
        attempt: u32,
        /// Consecutive crashes so far.
        crashes: u32,
    },
    /// Start it later.
    Wait {
        /// When.
        until: Time,
        /// Consecutive crashes so far.
        crashes: u32,
    },
    /// The container exists but was not started: start it.
    Resume(&'a Run),
    /// The container was created from another definition or for another sandbox: remove it.
    Discard(&'a Run),
    /// The container is running.
    Running(&'a Run),
    /// The container has exited and is not restarted.
    Over {
        /// True if the exit code was 0.
        well: bool,
    },
}

/// Determines the next action. An init container that succeeded is not restarted under any policy.
pub(super) fn next<'a>(
    desired: &Desired,
    observed: &'a Observed,
    container: &Container,
    role: Role,
    now: Time,
) -> Next<'a> {
    let Some(run) = observed.latest(&container.name) else {
        if let Some(well) = ended_for_good(desired, observed, container) {
            return Next::Over { well };
        }
        return match next_attempt(observed, container) {
            1.. if role == Role::Ephemeral => Next::Over { well: false },
            attempt => Next::Start { attempt, crashes: 0 },
        };
    };
    if !run.is_over() {
        return if run.is_running() {
            Next::Running(run)
        } else if is_changed(desired, run, container)
            || !is_present(desired, observed, run)
            || observed.has_lost_device(&container.name, run)
        {
            Next::Discard(run)
        } else {
            Next::Resume(run)
        };
    }
    let well = exit_code(run) == Some(0);
    let attempt = next_attempt(observed, container).max(run.attempt + 1);
    if ends_round(desired, observed, container, run) {
        return after_backoff(run, attempt, now);
    }
    if role != Role::Ephemeral && run.round < round(desired, observed) {
        return Next::Start {
            attempt,
            crashes: run.crashes,
        };
    }
    if role == Role::Init && !is_present(desired, observed, run) {
        return Next::Start { attempt, crashes: 0 };
    }
    if !(role == Role::Init && well) && is_changed(desired, run, container) {
        return Next::Start { attempt, crashes: 0 };
    }
    if !is_restarted(desired, container, role, exit_code(run)) {
        return Next::Over { well };
    }
    if run.was_suspended
        || observed.has_lost_device(&container.name, run)
            && ended_for_good(desired, observed, container).is_none()
    {
        return Next::Start { attempt, crashes: 0 };
    }
    if !(own_policy(desired, container).allows(well, run.attempt) || was_interrupted(desired, observed, run))
    {
        return Next::Over { well };
    }
    // Power cuts are no crashes: otherwise each one would double the wait after the next.
    if was_cut_off(desired, observed, run) {
        return Next::Start { attempt, crashes: 0 };
    }
    after_backoff(run, attempt, now)
}

fn after_backoff(run: &Run, attempt: u32, now: Time) -> Next<'static> {
    let finished = run.ended();
    let lasted = run
        .started()
        .map_or(std::time::Duration::ZERO, |started| finished.since(started));
    let crashes = if lasted >= backoff::RESET_AFTER {
        0
    } else {
        run.crashes.saturating_add(1)
    };
    let until = backoff::until(finished, backoff::restart(crashes), now);
    if until <= now {
        Next::Start { attempt, crashes }
    } else {
        Next::Wait { until, crashes }
    }
}

/// The pod's restart policy, as overridden by the container's options.
fn own_policy(desired: &Desired, container: &Container) -> Restart {
    ContainerOptions::of(&desired.pod.metadata, &container.name)
        .map_or(Restart::Always, |options| options.restart)
}

/// True if a restart of the machine or of the engine has ended the run, not its own program.
fn was_interrupted(desired: &Desired, observed: &Observed, run: &Run) -> bool {
    let has_failed = !matches!(run.state, RunState::Exited { code: 0, .. });
    run.ended_unseen && (has_failed || !is_present(desired, observed, run))
}

/// For a run that gets a successor: true if only its interruption allows that.
pub(super) fn is_resumed(desired: &Desired, container: &Container, run: &Run) -> bool {
    run.ended_unseen && own_policy(desired, container) != Restart::Always
}

/// For a container that its own policy keeps from running again, by its reported end: true if it has succeeded.
pub(super) fn ended_for_good(desired: &Desired, observed: &Observed, container: &Container) -> Option<bool> {
    let status = observed.status.container(&container.name)?;
    let code = status.state.terminated.as_ref()?.exit_code;
    let well = code == 0;
    let is_main = desired
        .pod
        .spec
        .containers
        .iter()
        .any(|main| main.name == container.name);
    if is_main
        && container.restart_policy.is_some()
        && !is_restarted(desired, container, Role::Main, Some(code))
        && !is_between_rounds(desired, observed)
    {
        return Some(well);
    }
    let restarts = u32::try_from(status.restart_count).unwrap_or(0);
    (!own_policy(desired, container).allows(well, restarts)).then_some(well)
}

/// True if the run has to be replaced: for another image, or by the container's `resizePolicy`. The hash alone also differs after
/// a resize, and with a field that the agent did not know when it created the run.
pub(super) fn is_changed(desired: &Desired, run: &Run, container: &Container) -> bool {
    let hash = desired.hash(&container.name);
    let has_other_image =
        !hash.is_empty() && !run.hash.is_empty() && hash != run.hash && run.image != container.image;
    has_other_image || resize::needs_restart(run, container)
}

/// The attempt number after the last reported run, which the engine may no longer have.
fn next_attempt(observed: &Observed, container: &Container) -> u32 {
    let known = observed
        .status
        .container(&container.name)
        .filter(|status| !status.container_id.is_empty());
    known.map_or(0, |status| u32::try_from(status.restart_count).unwrap_or(0) + 1)
}
