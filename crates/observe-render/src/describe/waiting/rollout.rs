//! Explains why a rollout is not complete.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{
    Condition, ConditionStatus, Deployment, ObjectMeta, Pod, ReplicaSet, Time, duration,
    rollout::RolloutStatus,
};
use skep_proto::{Wait, wait::Reason};
use skep_state::State;

use super::pod;
use crate::describe::lookup;

/// The most different reasons that are listed.
const REASONS_MAX: usize = 5;

/// The reasons why the deployment's rollout waits; empty if it is complete.
pub(crate) fn deployment(state: &State, deployment: &Deployment, now: Time) -> Vec<Wait> {
    let meta = &deployment.metadata;
    let spec = &deployment.spec;
    let status = &deployment.status;
    if meta.is_deleting() {
        return vec![Wait::new(Reason::Deletion, "its replica sets and pods to go")];
    }
    if status.observed_generation < meta.generation {
        return vec![Wait::new(
            Reason::Controller,
            "the deployment controller to take up the newest change",
        )];
    }
    let desired = spec.replicas;
    let updated = status.updated_replicas;
    let available = status.available_replicas;
    if updated == desired && status.replicas == updated && available >= desired {
        return Vec::new();
    }
    let mut waits = Vec::new();
    if spec.paused && updated < desired {
        let resume = format!(
            "the rollout to be resumed: `skep rollout resume deployment/{}`",
            meta.name
        );
        waits.push(Wait::new(Reason::Paused, resume));
    }
    waits.extend(failures(&status.conditions));
    let new = lookup::replica_sets(state, deployment).0;
    waits.extend(new.map_or_default(|new| pods(state, &new.metadata, new.spec.min_ready_seconds, now)));
    if let Some(step) = step(status.rollout.as_ref()).filter(|_| !spec.paused) {
        waits.push(step);
        return waits;
    }
    if updated < desired && !spec.paused {
        waits.push(replicas(
            desired - updated,
            "new pod",
            "be created, as maxSurge and maxUnavailable allow",
        ));
    }
    if status.replicas > updated {
        waits.push(replicas(status.replicas - updated, "old pod", "end"));
    }
    waits
}

/// The reasons why the replica set waits; empty if all its pods are available.
pub(crate) fn replica_set(state: &State, replica_set: &ReplicaSet, now: Time) -> Vec<Wait> {
    let spec = &replica_set.spec;
    let status = &replica_set.status;
    let mut waits = failures(&status.conditions);
    waits.extend(pods(state, &replica_set.metadata, spec.min_ready_seconds, now));
    match spec.replicas - status.replicas {
        0 => {}
        missing @ 1.. => waits.push(replicas(missing, "pod", "be created")),
        excess => waits.push(replicas(-excess, "pod", "end")),
    }
    waits
}

/// The step that holds back the remaining pods of a canary or blue/green rollout.
pub(super) fn step(status: Option<&RolloutStatus>) -> Option<Wait> {
    let status = status.filter(|status| status.is_leaving_stable() && !status.steps_hash.is_empty())?;
    Some(Wait::new(
        Reason::Step,
        format!("the rollout: {}", status.message),
    ))
}

/// Failures reported in conditions.
pub(super) fn failures(conditions: &[Condition]) -> Vec<Wait> {
    let is = |name, status| Condition::find(conditions, name).filter(|condition| condition.status == status);
    let stuck = is("Progressing", ConditionStatus::False).map(|condition| {
        let message = format!(
            "somebody to look into it, as there is no progress: {}",
            condition.message
        );
        Wait::new(Reason::Deadline, message)
    });
    let failed = is("ReplicaFailure", ConditionStatus::True).map(|condition| {
        Wait::new(
            Reason::PodRefused,
            format!("pods that cannot be created: {}", condition.message),
        )
    });
    stuck.into_iter().chain(failed).collect()
}

/// The reasons why the owner's pods wait; equal reasons share a line.
pub(super) fn pods(state: &State, owner: &ObjectMeta, min_ready_seconds: i32, now: Time) -> Vec<Wait> {
    let mut troubles: BTreeMap<String, Wait> = BTreeMap::new();
    for pod in lookup::dependents::<Pod>(state, owner) {
        if pod.metadata.is_deleting() || pod.is_terminal() {
            continue;
        }
        for wait in waits(state, pod, min_ready_seconds, now) {
            troubles
                .entry(wait.message.clone())
                .or_insert(Wait { pods: 0, ..wait })
                .pods += 1;
        }
    }
    let left_out = troubles.len().saturating_sub(REASONS_MAX);
    let shown = troubles.into_iter().take(REASONS_MAX).map(|(problem, wait)| {
        let message = match wait.pods {
            1 => format!("pod {}, which waits for {problem}", wait.pod),
            pods => format!("{pods} pods such as {}, which wait for {problem}", wait.pod),
        };
        Wait { message, ..wait }
    });
    let more = (left_out > 0).then(|| {
        Wait::new(
            Reason::Unspecified,
            format!("pods with {} more", counted(count(left_out), "reason")),
        )
    });
    shown.chain(more).collect()
}

fn waits(state: &State, pod: &Pod, min_ready_seconds: i32, now: Time) -> Vec<Wait> {
    match pod.available_at(min_ready_seconds) {
        Some(at) if at > now => {
            let left = duration::human(at.since(now).max(Duration::from_secs(1)));
            let message = format!("minReadySeconds ({min_ready_seconds}s) to pass: {left} to go");
            vec![Wait {
                pod: pod.metadata.name.clone(),
                ..Wait::new(Reason::MinReady, message)
            }]
        }
        _ => pod::waits(state, pod, now),
    }
}

fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

/// Such as `2 old pods to end`.
pub(super) fn replicas(number: i32, noun: &str, verb: &str) -> Wait {
    Wait::new(Reason::Replicas, format!("{} to {verb}", counted(number, noun)))
}

/// `1 new pod`, `3 new pods`.
pub(super) fn counted(number: i32, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
