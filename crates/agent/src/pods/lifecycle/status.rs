//! Computes a pod's status.

use skep_agent_node::spec::qos_class;
use skep_api::{ContainerStatus, PodIp, PodPhase, PodStatus, Time};

use super::{
    Address, Desired, Observed, REJECTED, Role, conditions,
    container_status::container_status,
    goal::{Cause, DEADLINE_EXCEEDED, EVICTED, Goal, REFUSED},
    plan::Plan,
    restart::is_restarted,
};

/// Computes the status; requeues `plan` for when it will change with time.
pub(super) fn status(
    desired: &Desired,
    observed: &Observed,
    goal: Goal,
    now: Time,
    plan: &mut Plan<'_>,
) -> PodStatus {
    let mut inits = Vec::new();
    let mut apps = Vec::new();
    let mut ephemeral = Vec::new();
    for (container, role) in desired.containers() {
        let status = container_status(desired, observed, container, role, goal, now, plan);
        match role {
            Role::Init | Role::Sidecar => inits.push(status),
            Role::Main => apps.push(status),
            Role::Ephemeral => ephemeral.push(status),
        }
    }
    let (sidecars, runs_to_end) = split(desired, &inits);
    let phase = phase(desired, observed, goal, &inits, &apps);
    let (reason, message) = cause(desired, observed, goal, phase);
    let summary = PodStatus {
        phase,
        message,
        reason,
        start_time: observed.status.start_time.or(Some(now.whole_secs())),
        qos_class: Some(qos_class(&desired.pod)),
        observed_generation: desired.pod.metadata.generation,
        ..PodStatus::default()
    };
    if summary.message.starts_with(REJECTED) {
        return summary;
    }
    let (host_ips, pod_ips) = addresses(desired, observed);
    let first = |all: &[PodIp]| all.first().map_or_default(|one| one.ip.clone());
    PodStatus {
        conditions: conditions::conditions(desired, observed, phase, (&runs_to_end, &sidecars), &apps, now),
        host_ip: first(&host_ips),
        host_ips,
        pod_ip: first(&pod_ips),
        pod_ips,
        init_container_statuses: inits,
        container_statuses: apps,
        ephemeral_container_statuses: ephemeral,
        allocated_resources: observed
            .resources
            .as_ref()
            .map_or_default(|_| desired.pod.requests()),
        resources: observed.resources.clone(),
        ..summary
    }
}

fn cause(desired: &Desired, observed: &Observed, goal: Goal, phase: PodPhase) -> (String, String) {
    if goal == Goal::Ended(Cause::Deadline) {
        let message = "Pod was active on the node longer than the specified deadline";
        return (DEADLINE_EXCEEDED.to_owned(), message.to_owned());
    }
    if let (Goal::Ended(Cause::Evicted), Some(why)) = (goal, &observed.evicted) {
        return (EVICTED.to_owned(), why.message.clone());
    }
    if let (Goal::Ended(Cause::Refused), Some(why)) = (goal, &observed.refused) {
        return (REFUSED.to_owned(), why.clone());
    }
    if let (Goal::Ended(Cause::Refused), Some(why)) = (goal, &desired.rejection) {
        return (why.reason.clone(), why.message.clone());
    }
    match phase {
        PodPhase::Succeeded | PodPhase::Failed => {
            (observed.status.reason.clone(), observed.status.message.clone())
        }
        _ => (String::new(), String::new()),
    }
}

/// The addresses of the node and of the pod. Until the agent knows the cluster's families, the reported ones stay.
fn addresses(desired: &Desired, observed: &Observed) -> (Vec<PodIp>, Vec<PodIp>) {
    let ipv6 = desired.ipv6.unwrap_or_default();
    let number = |ip: &String| ip.parse().ok().map(skep_api::Ipv6Prefix::number);
    let listed = |all: Vec<String>, before: &[PodIp]| match all.first() {
        Some(first)
            if desired.ipv6.is_none() && before.iter().any(|one| number(&one.ip) == number(first)) =>
        {
            before.to_vec()
        }
        _ => all.into_iter().map(|ip| PodIp { ip }).collect(),
    };
    let own = ipv6.pod_ips(&pod_ip(desired, observed), desired.pod.spec.host_network);
    (
        listed(ipv6.host_ips(&desired.host_ip), &observed.status.host_ips),
        listed(own, &observed.status.pod_ips),
    )
}

fn pod_ip(desired: &Desired, observed: &Observed) -> String {
    match observed.address {
        _ if desired.pod.spec.host_network => desired.host_ip.clone(),
        Address::Held(address) => address.to_string(),
        Address::None => observed.status.pod_ip.clone(),
    }
}

/// Kubernetes' rules: a container between two runs is neither waiting nor running.
fn phase(
    desired: &Desired,
    observed: &Observed,
    goal: Goal,
    inits: &[ContainerStatus],
    apps: &[ContainerStatus],
) -> PodPhase {
    let before = observed.status.phase;
    match goal {
        Goal::Ended(Cause::Deadline | Cause::Evicted | Cause::Refused) => return PodPhase::Failed,
        _ if matches!(before, PodPhase::Succeeded | PodPhase::Failed) => return before,
        _ => {}
    }
    let end = |status: &ContainerStatus| {
        let code = status.state.terminated.as_ref()?.exit_code;
        let was_suspended = observed.latest(&status.name).is_some_and(|run| run.was_suspended);
        Some((!was_suspended).then_some(code))
    };
    let failed = |status: &ContainerStatus| end(status).is_some_and(|code| code != Some(0));
    let is_final = |status: &ContainerStatus, role| {
        let container = desired.pod.spec.container(&status.name);
        container
            .zip(end(status))
            .is_some_and(|(container, code)| !is_restarted(desired, container, role, code))
    };
    let (sidecars, runs_to_end) = split(desired, inits);
    if runs_to_end
        .iter()
        .any(|status| failed(status) && is_final(status, Role::Init))
    {
        return PodPhase::Failed;
    }
    let initialized =
        runs_to_end.iter().all(|status| status.ready) && sidecars.iter().all(|s| s.started == Some(true));
    if !initialized && apps.iter().all(|status| status.container_id.is_empty()) {
        return PodPhase::Pending;
    }
    let has_run = |status: &ContainerStatus| status.last_state.terminated.is_some();
    let waiting = apps
        .iter()
        .any(|s| s.state.terminated.is_none() && s.state.running.is_none() && !has_run(s));
    let all_over = apps.iter().all(|status| status.state.terminated.is_some());
    let ends = goal != Goal::Run;
    // Sidecars are stopped after the others; until then the pod is not completed.
    let attended = !ends && sidecars.iter().any(|status| status.state.running.is_some());
    let is_done = all_over && (ends || apps.iter().all(|status| is_final(status, Role::Main)));
    if all_over && attended {
        PodPhase::Running
    } else if is_done && !apps.iter().any(failed) {
        PodPhase::Succeeded
    } else if is_done {
        PodPhase::Failed
    } else if waiting && before != PodPhase::Running {
        PodPhase::Pending
    } else {
        PodPhase::Running
    }
}

/// Separates the statuses of sidecars from those of other init containers.
fn split<'a>(
    desired: &Desired,
    inits: &'a [ContainerStatus],
) -> (Vec<&'a ContainerStatus>, Vec<&'a ContainerStatus>) {
    let statuses = desired.init_containers().zip(inits);
    let (sidecars, others): (Vec<_>, Vec<_>) = statuses.partition(|((_, role), _)| role.lasts());
    let plain = |list: Vec<(_, &'a ContainerStatus)>| list.into_iter().map(|(_, status)| status).collect();
    (plain(sidecars), plain(others))
}
