//! The changes that carry out the scheduler's decisions: bindings, preemptions, and the status of unschedulable pods.

use skep_api::{Condition, ConditionStatus, Kind, Pod, Time};
use skep_scheduler::Explanation;
use skep_state::{Change, DeleteOptions, Precondition, Verb};

use super::binding_events::COMPONENT;
use crate::{EventNote, pods::disrupted, storage::Restriction};

pub(super) fn bind(pod: &Pod, node: String) -> Change {
    Change {
        only_if: Precondition {
            uid: Some(pod.metadata.uid.clone()),
            revision: None,
        },
        verb: Verb::Bind {
            pod: pod.metadata.key(),
            node,
        },
    }
}

/// Evicts a pod that is preempted by another.
pub(super) fn evict(pod: &Pod, victim: &Pod, wall: Time) -> (Change, Change, EventNote) {
    let message = format!(
        "Preempted by pod {} (priority {}) on node {}",
        pod.metadata.key(),
        pod.spec.effective_priority(),
        victim.spec.node_name
    );
    let why = format!(
        "{COMPONENT}: makes room for pod {} of priority {}",
        pod.metadata.key(),
        pod.spec.effective_priority()
    );
    let only_if = Precondition {
        uid: Some(victim.metadata.uid.clone()),
        revision: None,
    };
    let mark = disrupted(victim, "PreemptionByScheduler", why, wall);
    let verb = Verb::Delete {
        kind: Kind::Pod,
        key: victim.metadata.key(),
        options: DeleteOptions::default(),
    };
    let note = EventNote::normal(victim, COMPONENT, "Preempted", message);
    (mark, Change { only_if, verb }, note)
}

/// Writes why a pod is unschedulable, and its nominated node; nothing if the status has both already.
pub(super) fn explain(
    restricted: &Restriction<'_>,
    why: &Explanation,
    nominated: &str,
    wall: Time,
) -> (Vec<Change>, Vec<EventNote>) {
    let mut message = why.to_string();
    for reason in restricted.reasons.iter().filter(|_| !why.is_gated()) {
        message += &format!("; {reason}");
    }
    if !nominated.is_empty() {
        message += &format!("; room is being made for it on {nominated}");
    }
    let reason = if why.is_gated() {
        "SchedulingGated"
    } else {
        "Unschedulable"
    };
    unscheduled(&restricted.pod, reason, message, nominated, wall)
}

pub(super) fn unscheduled(
    pod: &Pod,
    reason: &str,
    message: String,
    nominated: &str,
    wall: Time,
) -> (Vec<Change>, Vec<EventNote>) {
    let condition = Condition {
        last_transition_time: Some(wall.whole_secs()),
        observed_generation: pod.metadata.generation,
        ..Condition::new("PodScheduled", ConditionStatus::False, reason, &message)
    };
    let mut updated = pod.clone();
    // Formats before 8 store no generation.
    let is_outdated = Condition::find(&pod.status.conditions, "PodScheduled")
        .is_some_and(|old| (1..pod.metadata.generation).contains(&old.observed_generation));
    let is_changed = Condition::set(&mut updated.status.conditions, condition) || is_outdated;
    if !is_changed && updated.status.nominated_node_name == nominated {
        return (Vec::new(), Vec::new());
    }
    nominated.clone_into(&mut updated.status.nominated_node_name);
    let note = EventNote::warning(pod, COMPONENT, "FailedScheduling", message);
    // The precondition protects a status that somebody else has written meanwhile.
    let only_if = Precondition {
        uid: Some(pod.metadata.uid.clone()),
        revision: Some(pod.metadata.revision()),
    };
    let change = Change {
        only_if,
        verb: Verb::UpdateStatus(Box::new(updated.into())),
    };
    (vec![change], vec![note])
}
