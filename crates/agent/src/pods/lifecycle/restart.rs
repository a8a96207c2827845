//! Whether a container runs again: by its restart rules, its own policy, or the pod's.
//!
//! `RestartAllContainers` ends a *round*. Each run is labelled with its round, so the current one follows from the engine's
//! containers alone, also after a restart of the agent.

use skep_agent_runtime::RunState;
use skep_api::{Container, ContainerRestartPolicy, ContainerRestartRuleAction, RestartPolicy};

use super::{Desired, Observed, Role, Run};

/// Waiting reason of a container whose round has ended.
pub(super) const RESTARTING_ALL: &str = "RestartingAllContainers";

/// Sidecars are restarted under every policy, ephemeral containers under none. `code` is `None` for a run that the node has cut short.
pub(super) fn is_restarted(desired: &Desired, container: &Container, role: Role, code: Option<i32>) -> bool {
    let well = code == Some(0);
    match role {
        Role::Sidecar => true,
        Role::Ephemeral => false,
        Role::Init if well => false,
        _ if code.is_some_and(|code| container.restart_action(code).is_some()) => true,
        Role::Init | Role::Main => match (container.restart_policy, desired.pod.spec.restart_policy) {
            (Some(ContainerRestartPolicy::Always), _) | (None, RestartPolicy::Always) => true,
            (Some(ContainerRestartPolicy::OnFailure), _) | (None, RestartPolicy::OnFailure) => !well,
            (Some(ContainerRestartPolicy::Never), _) | (None, RestartPolicy::Never) => false,
        },
    }
}

/// The round of containers that are started now.
pub(crate) fn round(desired: &Desired, observed: &Observed) -> u32 {
    if desired
        .pod
        .spec
        .all_containers()
        .all(|container| container.restart_policy_rules.is_empty())
    {
        return 0;
    }
    let rounds = desired.containers().filter_map(|(container, _)| {
        let run = observed.latest(&container.name)?;
        Some(
            run.round
                .saturating_add(ends_round(desired, observed, container, run).into()),
        )
    });
    rounds.max().unwrap_or(0)
}

/// True if the run's exit restarts all containers.
pub(super) fn ends_round(desired: &Desired, observed: &Observed, container: &Container, run: &Run) -> bool {
    let action = exit_code(run).and_then(|code| container.restart_action(code));
    // The agent itself stops the sidecars of a pod that is done.
    let was_done = |main: &Container| {
        observed.latest(&main.name).is_some_and(|last| {
            last.is_over()
                && last.round == run.round
                && last.ended() < run.ended()
                && !is_restarted(desired, main, Role::Main, exit_code(last))
        })
    };
    action == Some(ContainerRestartRuleAction::RestartAllContainers)
        && !desired.pod.spec.containers.iter().all(was_done)
}

/// True from the end of a round until the first run of the next.
pub(super) fn is_between_rounds(desired: &Desired, observed: &Observed) -> bool {
    let round = round(desired, observed);
    let mut latest = desired
        .pod
        .spec
        .all_containers()
        .filter_map(|container| observed.latest(&container.name));
    round > 0 && latest.all(|run| run.round < round)
}

/// The code that rules and policies judge. A suspended run has neither finished its work nor crashed.
pub(super) fn exit_code(run: &Run) -> Option<i32> {
    match run.state {
        RunState::Exited { code, started, .. } if !run.was_suspended && (code != 0 || started.is_some()) => {
            Some(code)
        }
        _ => None,
    }
}
