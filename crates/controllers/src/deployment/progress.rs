//! Rollout progress: the condition Progressing, its deadline, and the reason for a delay.

use skep_api::{Condition, ConditionStatus, Deployment, DeploymentStatus, Pod, rollout::problem};

use super::{
    conditions::{PROGRESSING, complete, seconds, set, touch},
    revision,
    sets::{SetView, Sets},
};
use crate::{Context, Reconciled, clock::is_ahead, pods::is_active};

const COMPLETE: &str = "NewReplicaSetAvailable";
const TIMED_OUT: &str = "ProgressDeadlineExceeded";
const PAUSED: &str = "DeploymentPaused";

/// The most pods in a message.
const PODS_NAMED_MAX: usize = 3;

/// Updates the condition Progressing, and requests a reconciliation at the deadline.
pub(super) fn judge(
    ctx: &Context<'_>,
    deployment: &Deployment,
    sets: &Sets<'_>,
    status: &mut DeploymentStatus,
    result: &mut Reconciled,
) {
    if deployment.spec.progress_deadline_seconds == i32::MAX {
        status
            .conditions
            .retain(|condition| condition.r#type != PROGRESSING);
        return;
    }
    let name = sets
        .new
        .as_ref()
        .map_or(&deployment.metadata.name, |new| &new.set.metadata.name);
    let progressing =
        |reason: &str, message: String| Condition::new(PROGRESSING, ConditionStatus::True, reason, message);
    begin(ctx, deployment, sets, status);
    let current = Condition::find(&status.conditions, PROGRESSING).cloned();
    let was_complete = current
        .as_ref()
        .is_some_and(|condition| condition.reason == COMPLETE);
    if was_complete && status.replicas == status.updated_replicas {
        return;
    }
    if complete(status, deployment.spec.replicas) {
        let message = format!("ReplicaSet \"{name}\" has successfully progressed.");
        return set(status, ctx.now, progressing(COMPLETE, message));
    }
    if has_progressed(&deployment.status, status) {
        let message = format!("ReplicaSet \"{name}\" is progressing.");
        touch(status, ctx.now, progressing("ReplicaSetUpdated", message));
    }
    watch_deadline(ctx, deployment, sets, status, result);
}

/// Reports a paused rollout.
pub(super) fn pause(ctx: &Context<'_>, deployment: &Deployment, status: &mut DeploymentStatus) {
    let timed_out = Condition::find(&status.conditions, PROGRESSING).is_some_and(|c| c.reason == TIMED_OUT);
    if deployment.spec.progress_deadline_seconds != i32::MAX && !timed_out {
        let condition = Condition::new(
            PROGRESSING,
            ConditionStatus::Unknown,
            PAUSED,
            "Deployment is paused",
        );
        set(status, ctx.now, condition);
    }
}

/// Restarts the deadline: for a new or reused replica set, or after a pause.
fn begin(ctx: &Context<'_>, deployment: &Deployment, sets: &Sets<'_>, status: &mut DeploymentStatus) {
    let current = Condition::find(&status.conditions, PROGRESSING);
    let paused = current.is_some_and(|condition| condition.reason == PAUSED);
    let unknown = current.is_none();
    let Some(new) = &sets.new else { return };
    let name = &new.set.metadata.name;
    let progressing =
        |status, reason: &str, message: String| Condition::new(PROGRESSING, status, reason, message);
    let reused = new
        .before
        .is_some_and(|before| revision::number(before) < revision::number(&new.set));
    if new.before.is_none() {
        let message = format!("Created new replica set \"{name}\"");
        touch(
            status,
            ctx.now,
            progressing(ConditionStatus::True, "NewReplicaSetCreated", message),
        );
    } else if reused || (unknown && !complete(status, deployment.spec.replicas)) {
        let message = format!("Found new replica set \"{name}\"");
        touch(
            status,
            ctx.now,
            progressing(ConditionStatus::True, "FoundNewReplicaSet", message),
        );
    } else if paused {
        let message = "Deployment is resumed".to_owned();
        touch(
            status,
            ctx.now,
            progressing(ConditionStatus::Unknown, "DeploymentResumed", message),
        );
    }
}

/// True if there are more new pods, fewer old ones, or more ready or available ones.
fn has_progressed(before: &DeploymentStatus, now: &DeploymentStatus) -> bool {
    let old = |status: &DeploymentStatus| status.replicas - status.updated_replicas;
    now.updated_replicas > before.updated_replicas
        || old(now) < old(before)
        || now.ready_replicas > before.ready_replicas
        || now.available_replicas > before.available_replicas
}

fn watch_deadline(
    ctx: &Context<'_>,
    deployment: &Deployment,
    sets: &Sets<'_>,
    status: &mut DeploymentStatus,
    result: &mut Reconciled,
) {
    let Some(current) = Condition::find(&status.conditions, PROGRESSING) else {
        return;
    };
    if current.reason == COMPLETE || current.reason == TIMED_OUT {
        return;
    }
    let Some(since) = current.last_update_time else {
        return;
    };
    if is_ahead(since, ctx.now) {
        // The deadline starts over; the write wakes the deployment.
        let current = current.clone();
        return touch(status, ctx.now, current);
    }
    let deadline = ctx.progress_deadline(since, seconds(deployment.spec.progress_deadline_seconds));
    if ctx.now < deadline {
        return result.again_at(ctx.now, deadline);
    }
    let message = stuck(deployment, sets);
    touch(
        status,
        ctx.now,
        Condition::new(PROGRESSING, ConditionStatus::False, TIMED_OUT, message),
    );
}

/// The reason for the delay.
fn stuck(deployment: &Deployment, sets: &Sets<'_>) -> String {
    let Some(new) = &sets.new else {
        let old: usize = sets.old.iter().map(|view| view.pods_all().all).sum();
        let name = &deployment.metadata.name;
        return format!("Deployment \"{name}\" has timed out progressing: {old} old pods have not ended yet");
    };
    let name = &new.set.metadata.name;
    format!(
        "ReplicaSet \"{name}\" has timed out progressing: {}",
        awaited(deployment, new)
    )
}

fn awaited(deployment: &Deployment, new: &SetView<'_>) -> String {
    let mut waiting: Vec<&Pod> = new
        .pods()
        .filter(|pod| is_active(pod) && !pod.is_ready())
        .collect();
    waiting.sort_by_key(|pod| &pod.metadata.name);
    if waiting.is_empty() {
        let have = new.counts.available;
        let size = deployment.spec.replicas;
        return format!("{have} of {size} new pods are available");
    }
    let named = waiting.iter().take(PODS_NAMED_MAX);
    let named: Vec<String> = named
        .map(|pod| format!("{}: {}", pod.metadata.name, problem(pod)))
        .collect();
    let more = if waiting.len() > PODS_NAMED_MAX {
        "; …"
    } else {
        ""
    };
    let all = new.counts.active;
    format!(
        "{} of {all} new pods are not ready: {}{more}",
        waiting.len(),
        named.join("; ")
    )
}
