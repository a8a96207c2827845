//! A deployment's status: counts and conditions.

use skep_api::{Condition, ConditionStatus, Deployment, DeploymentStatus, Time};

use super::{
    bounds::Bounds,
    conditions::{complete, set},
    progress,
    sets::{SetView, Sets},
};
use crate::{Context, Reconciled, count::terminating, rollout::Rollout};

const AVAILABLE: &str = "Available";
const REPLICA_FAILURE: &str = "ReplicaFailure";

/// Computes the status. During a rollout, also checks its progress and requests a reconciliation at the deadline.
pub(super) fn of(
    ctx: &Context<'_>,
    deployment: &Deployment,
    sets: &Sets<'_>,
    rolls: bool,
    rollout: &Rollout,
    result: &mut Reconciled,
) -> DeploymentStatus {
    let mut status = counted(deployment, sets);
    status.terminating_replicas = terminating(ctx.state, sets.iter().filter_map(|view| view.before));
    status.rollout.clone_from(&rollout.status);
    requeue_when_available(ctx, sets, result);
    let condition = available(deployment, &status);
    set(&mut status, ctx.now, condition);
    failure(&mut status, ctx.now, sets);
    if rolls && !rollout.is_waiting() {
        progress::judge(ctx, deployment, sets, &mut status, result);
    } else if deployment.spec.paused || rollout.is_waiting() {
        progress::pause(ctx, deployment, &mut status);
    }
    status
}

/// True if every pod has the current template and is available, and no other pods are left.
pub(super) fn is_complete(deployment: &Deployment, sets: &Sets<'_>) -> bool {
    let status = counted(deployment, sets);
    let size = deployment.spec.replicas;
    let settled = sets
        .iter()
        .all(|view| view.before.is_some_and(|before| before.spec == view.set.spec));
    settled && complete(&status, size)
}

fn counted(deployment: &Deployment, sets: &Sets<'_>) -> DeploymentStatus {
    let sum = |part: &dyn Fn(&SetView<'_>) -> i32| sets.iter().map(part).sum::<i32>();
    let replicas = sum(&|view| view.counts.active);
    let available_replicas = sum(&|view| view.counts.available);
    let wanted = replicas.max(deployment.spec.replicas);
    DeploymentStatus {
        observed_generation: deployment.metadata.generation,
        replicas,
        updated_replicas: sets.new.as_ref().map_or(0, |new| new.counts.active),
        ready_replicas: sum(&|view| view.counts.ready),
        available_replicas,
        unavailable_replicas: (wanted - available_replicas).max(0),
        conditions: deployment.status.conditions.clone(),
        rollout: None,
        collision_count: None,
        terminating_replicas: None,
    }
}

fn requeue_when_available(ctx: &Context<'_>, sets: &Sets<'_>, result: &mut Reconciled) {
    for view in sets.iter().filter(|view| view.ripens) {
        let times = view
            .pods()
            .filter_map(|pod| pod.available_at(view.set.spec.min_ready_seconds));
        for time in times.filter(|time| *time > ctx.now) {
            result.again_at(ctx.now, time);
        }
    }
}

fn available(deployment: &Deployment, status: &DeploymentStatus) -> Condition {
    if status.available_replicas >= Bounds::of(deployment).available_min(deployment) {
        let message = "Deployment has minimum availability.";
        Condition::new(
            AVAILABLE,
            ConditionStatus::True,
            "MinimumReplicasAvailable",
            message,
        )
    } else {
        let message = "Deployment does not have minimum availability.";
        Condition::new(
            AVAILABLE,
            ConditionStatus::False,
            "MinimumReplicasUnavailable",
            message,
        )
    }
}

/// Copies the condition ReplicaFailure from the replica sets.
fn failure(status: &mut DeploymentStatus, now: Time, sets: &Sets<'_>) {
    let mut sets = sets.new.iter().chain(&sets.old);
    let failed = sets.find_map(|view| Condition::find(&view.set.status.conditions, REPLICA_FAILURE));
    match failed {
        Some(failed) => {
            let condition = Condition::new(REPLICA_FAILURE, failed.status, &failed.reason, &failed.message);
            set(status, now, condition);
        }
        None => status
            .conditions
            .retain(|condition| condition.r#type != REPLICA_FAILURE),
    }
}
