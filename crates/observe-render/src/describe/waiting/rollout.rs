//! Explains why a rollout is not complete.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{
    Condition, ConditionStatus, Deployment, ObjectMeta, Pod, ReplicaSet, Time, duration,
    rollout::RolloutStatus,
};
use skep_state::State;

use super::pod;
use crate::describe::lookup;

/// The most different reasons that are listed.
const REASONS_MAX: usize = 5;

/// The reasons why the deployment's rollout waits; empty if it is complete.
pub(crate) fn deployment(state: &State, deployment: &Deployment, now: Time) -> Vec<String> {
    let meta = &deployment.metadata;
    let spec = &deployment.spec;
    let status = &deployment.status;
    if meta.is_deleting() {
        return vec!["its replica sets and pods to go".to_owned()];
    }
    if status.observed_generation < meta.generation {
        return vec!["the deployment controller to take up the newest change".to_owned()];
    }
    let desired = spec.replicas;
    let updated = status.updated_replicas;
    let available = status.available_replicas;
    if updated == desired && status.replicas == updated && available >= desired {
        return Vec::new();
    }
    let mut waits = Vec::new();
    if spec.paused && updated < desired {
        waits.push(format!(
            "the rollout to be resumed: `skep rollout resume deployment/{}`",
            meta.name
        ));
    }
    waits.extend(failures(&status.conditions));
    let new = lookup::replica_sets(state, deployment).0;
    waits.extend(new.map_or_default(|new| pods(state, &new.metadata, new.spec.min_ready_seconds, now)));
    if let Some(step) = step(status.rollout.as_ref()).filter(|_| !spec.paused) {
        waits.push(step);
        return waits;
    }
    if updated < desired && !spec.paused {
        let missing = desired - updated;
        waits.push(format!(
            "{} to be created, as maxSurge and maxUnavailable allow",
            counted(missing, "new pod")
        ));
    }
    if status.replicas > updated {
        waits.push(format!(
            "{} to end",
            counted(status.replicas - updated, "old pod")
        ));
    }
    waits
}

/// The reasons why the replica set waits; empty if all its pods are available.
pub(crate) fn replica_set(state: &State, replica_set: &ReplicaSet, now: Time) -> Vec<String> {
    let spec = &replica_set.spec;
    let status = &replica_set.status;
    let mut waits = failures(&status.conditions);
    waits.extend(pods(state, &replica_set.metadata, spec.min_ready_seconds, now));
    match spec.replicas - status.replicas {
        0 => {}
        missing @ 1.. => waits.push(format!("{} to be created", counted(missing, "pod"))),
        excess => waits.push(format!("{} to end", counted(-excess, "pod"))),
    }
    waits
}

/// The step that holds back the remaining pods of a canary or blue/green rollout.
pub(super) fn step(status: Option<&RolloutStatus>) -> Option<String> {
    let status = status.filter(|status| status.is_leaving_stable() && !status.steps_hash.is_empty())?;
    Some(format!("the rollout: {}", status.message))
}

/// Failures reported in conditions.
pub(super) fn failures(conditions: &[Condition]) -> Vec<String> {
    let is = |name, status| Condition::find(conditions, name).filter(|condition| condition.status == status);
    let stuck = is("Progressing", ConditionStatus::False).map(|condition| {
        format!(
            "somebody to look into it, as there is no progress: {}",
            condition.message
        )
    });
    let failed = is("ReplicaFailure", ConditionStatus::True)
        .map(|condition| format!("pods that cannot be created: {}", condition.message));
    stuck.into_iter().chain(failed).collect()
}

/// The reasons why the owner's pods wait; equal reasons share a line.
pub(super) fn pods(state: &State, owner: &ObjectMeta, min_ready_seconds: i32, now: Time) -> Vec<String> {
    let mut troubles: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for pod in lookup::dependents::<Pod>(state, owner) {
        if pod.metadata.is_deleting() || pod.is_terminal() {
            continue;
        }
        for wait in waits(state, pod, min_ready_seconds, now) {
            troubles.entry(wait).or_default().push(&pod.metadata.name);
        }
    }
    let left_out = troubles.len().saturating_sub(REASONS_MAX);
    let shown = troubles
        .into_iter()
        .take(REASONS_MAX)
        .map(|(problem, names)| match names.as_slice() {
            [name] => format!("pod {name}, which waits for {problem}"),
            names => format!(
                "{} pods such as {}, which wait for {problem}",
                names.len(),
                names[0]
            ),
        });
    let more = (left_out > 0).then(|| format!("pods with {} more", counted(count(left_out), "reason")));
    shown.chain(more).collect()
}

fn waits(state: &State, pod: &Pod, min_ready_seconds: i32, now: Time) -> Vec<String> {
    match pod.available_at(min_ready_seconds) {
        Some(at) if at > now => {
            let left = duration::human(at.since(now).max(Duration::from_secs(1)));
            vec![format!(
                "minReadySeconds ({min_ready_seconds}s) to pass: {left} to go"
            )]
        }
        _ => pod::waits(state, pod, now),
    }
}

fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

/// `1 new pod`, `3 new pods`.
pub(super) fn counted(number: i32, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
