//! A pod's conditions: the five that every pod has, and those of an eviction, a restart of all containers, a resize and image volumes.

use std::collections::BTreeMap;

use skep_agent_node::spec::needs_holder;
use skep_api::{
    Condition, ConditionStatus, ContainerStatus, Node, Pod, PodPhase, Time, stack::IMAGE_VOLUMES,
};

use super::{Address, Desired, Observed, Run, VolumeState, Work, resize, restart};

/// Condition of a pod that ended because of its node, not by itself.
const DISRUPTION: &str = "DisruptionTarget";

const READY_TO_START: &str = "PodReadyToStartContainers";

const SHUTDOWN_MESSAGE: &str = "the pod is stopped for a shutdown of its node";

/// Computes the conditions; a transition time is kept while the status is the same.
pub(super) fn conditions(
    desired: &Desired,
    observed: &Observed,
    phase: PodPhase,
    (inits, sidecars): (&[&ContainerStatus], &[&ContainerStatus]),
    apps: &[ContainerStatus],
    now: Time,
) -> Vec<Condition> {
    let known = |name: &str| {
        observed
            .status
            .conditions
            .iter()
            .find(|condition| condition.r#type == name)
    };
    let scheduled = known("PodScheduled")
        .or_else(|| {
            desired
                .pod
                .status
                .conditions
                .iter()
                .find(|condition| condition.r#type == "PodScheduled")
        })
        .cloned();
    let dated = |name: &str, (reason, message): (&str, String)| {
        let holds = reason.is_empty() || (name == "Initialized" && reason == "PodCompleted");
        Condition {
            reason: reason.to_owned(),
            message,
            ..plain(observed, name, holds, now)
        }
    };
    let has_ended = matches!(phase, PodPhase::Succeeded | PodPhase::Failed);
    let ready = match phase {
        PodPhase::Pending | PodPhase::Running if desired.suspension.is_some() => {
            (Node::SHUTDOWN, SHUTDOWN_MESSAGE.to_owned())
        }
        _ => readiness(phase, sidecars, apps),
    };
    let mut conditions = vec![
        scheduled.unwrap_or_else(|| dated("PodScheduled", ("", String::new()))),
        dated("Initialized", initialized(phase, inits, sidecars, apps)),
        dated("Ready", ready.clone()),
        dated("ContainersReady", ready),
        plain(
            observed,
            READY_TO_START,
            !has_ended && is_ready_to_start(desired, observed),
            now,
        ),
    ];
    let evicted = disruption(observed, phase).map(|why| Condition {
        last_transition_time: Some(now.whole_secs()),
        ..Condition::new(DISRUPTION, ConditionStatus::True, "TerminationByKubelet", why)
    });
    conditions.extend(known(DISRUPTION).cloned().or(evicted));
    let reported = known(IMAGE_VOLUMES);
    conditions.extend(image_volumes(observed, reported, now).or_else(|| reported.cloned()));
    if !has_ended {
        conditions.extend(resize::conditions(desired, observed, now));
    }
    let is_restarting =
        !has_ended && desired.ending.is_none() && restart::is_between_rounds(desired, observed);
    if is_restarting || known(Pod::ALL_CONTAINERS_RESTARTING).is_some() {
        conditions.push(plain(
            observed,
            Pod::ALL_CONTAINERS_RESTARTING,
            is_restarting,
            now,
        ));
    }
    for condition in &mut conditions {
        condition.observed_generation = desired.pod.metadata.generation;
    }
    conditions
}

/// A condition without a reason.
fn plain(observed: &Observed, name: &str, holds: bool, now: Time) -> Condition {
    let status = if holds {
        ConditionStatus::True
    } else {
        ConditionStatus::False
    };
    let known = Condition::find(&observed.status.conditions, name).filter(|known| known.status == status);
    Condition {
        last_transition_time: known
            .and_then(|known| known.last_transition_time)
            .or(Some(now.whole_secs())),
        ..Condition::new(name, status, "", "")
    }
}

/// True once the pod has its volumes and its network. If a container starts at once, both are reported in one write.
fn is_ready_to_start(desired: &Desired, observed: &Observed) -> bool {
    if observed.runs.values().flatten().any(Run::is_running) {
        return true;
    }
    let has_network = (desired.pod.spec.host_network || observed.address != Address::None)
        && (!needs_holder(&desired.pod) || observed.holder.as_ref().is_some_and(Run::is_running));
    let is_delayed = !observed.runs.is_empty()
        || !observed.failed.is_empty()
        || observed.working.iter().any(|work| matches!(work, Work::Image(_)));
    let was_ready = Condition::is_true(&observed.status.conditions, READY_TO_START);
    has_network && (was_ready || is_delayed && matches!(observed.volumes, VolumeState::Ready { .. }))
}

/// Why the node has ended the pod for good, if it has.
fn disruption(observed: &Observed, phase: PodPhase) -> Option<&str> {
    let mut latest = observed.runs.values().filter_map(|runs| runs.last());
    let is_shut_down = phase == PodPhase::Failed && latest.any(|run| run.was_suspended);
    let evicted = observed.evicted.as_ref().map(|why| why.message.as_str());
    evicted.or(is_shut_down.then_some(SHUTDOWN_MESSAGE))
}

/// Reports which volumes of images need a claim.
fn image_volumes(observed: &Observed, reported: Option<&Condition>, now: Time) -> Option<Condition> {
    let latest = observed
        .runs
        .iter()
        .filter_map(|(name, runs)| Some((name, &runs.last()?.image_volumes)));
    let paths: BTreeMap<_, _> = latest.filter(|(_, paths)| !paths.is_empty()).collect();
    (!paths.is_empty()).then(|| Condition {
        last_transition_time: reported
            .and_then(|known| known.last_transition_time)
            .or(Some(now.whole_secs())),
        ..Condition::new(
            IMAGE_VOLUMES,
            ConditionStatus::True,
            "Mounted",
            serde_json::json!(paths).to_string(),
        )
    })
}

/// Reason and message; no reason means that the condition holds.
fn initialized(
    phase: PodPhase,
    inits: &[&ContainerStatus],
    sidecars: &[&ContainerStatus],
    apps: &[ContainerStatus],
) -> (&'static str, String) {
    if phase == PodPhase::Succeeded {
        return ("PodCompleted", String::new());
    }
    let unended = inits.iter().filter(|status| !status.ready);
    let unstarted = sidecars.iter().filter(|status| status.started != Some(true));
    let incomplete = names(unended.chain(unstarted).copied());
    if incomplete.is_empty() || apps.iter().any(|status| !status.container_id.is_empty()) {
        return ("", String::new());
    }
    (
        "ContainersNotInitialized",
        format!("containers with incomplete status: [{incomplete}]"),
    )
}

fn readiness(
    phase: PodPhase,
    sidecars: &[&ContainerStatus],
    apps: &[ContainerStatus],
) -> (&'static str, String) {
    match phase {
        PodPhase::Succeeded => return ("PodCompleted", String::new()),
        PodPhase::Failed => return ("PodFailed", String::new()),
        PodPhase::Pending | PodPhase::Running | PodPhase::Unknown => {}
    }
    let all = sidecars.iter().copied().chain(apps);
    let unready = names(all.filter(|status| !status.ready));
    if unready.is_empty() {
        return ("", String::new());
    }
    (
        "ContainersNotReady",
        format!("containers with unready status: [{unready}]"),
    )
}

fn names<'a>(statuses: impl Iterator<Item = &'a ContainerStatus>) -> String {
    statuses
        .map(|status| status.name.as_str())
        .collect::<Vec<_>>()
        .join(" ")
}
