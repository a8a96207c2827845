//! A stateful set's status: counts, revisions and conditions.

use std::collections::BTreeSet;

use skep_api::{
    Condition, ConditionStatus, Pod, StatefulSet, StatefulSetStatus, format::KUBERNETES_1_36_SINCE,
};

use super::{NAME, members::Members, rolling};
use crate::{
    Context, EventNote, Reconciled,
    creation::note_failure,
    node::is_taken_for_lost,
    pods::{is_active, number},
    revisions::{Revisions, revision_of},
};

/// Condition: a pod is not replaced because it may still run on a lost node.
const WAITING_FOR_NODE: &str = "WaitingForNode";

/// Computes the status, and requests a reconciliation for the next pod that becomes available.
pub(super) fn of(
    ctx: &Context<'_>,
    set: &StatefulSet,
    members: &Members<'_>,
    revisions: &Revisions<'_>,
    failure: Option<String>,
    result: &mut Reconciled,
) -> StatefulSetStatus {
    let min_ready = set.spec.min_ready_seconds;
    let active: Vec<&Pod> = members.pods().filter(|pod| is_active(pod)).collect();
    let waiting = active.iter().filter_map(|pod| pod.available_at(min_ready));
    for at in waiting.filter(|at| *at > ctx.now) {
        result.again_at(ctx.now, at);
    }
    let count = |holds: &dyn Fn(&Pod) -> bool| number(active.iter().filter(|pod| holds(pod)).count());
    let update = &revisions.update.metadata.name;
    let mut status = StatefulSetStatus {
        observed_generation: set.metadata.generation,
        replicas: number(members.pods().filter(|pod| !pod.is_terminal()).count()),
        ready_replicas: count(&Pod::is_ready),
        updated_replicas: count(&|pod| revision_of(pod) == update),
        available_replicas: count(&|pod| pod.is_available(min_ready, ctx.now)),
        update_revision: update.clone(),
        collision_count: revisions
            .collision_count(set.status.collision_count)
            .or((ctx.state.format() >= KUBERNETES_1_36_SINCE).then_some(0)),
        ..set.status.clone()
    };
    let size = set.spec.replicas;
    // Without pods the counts below agree, but a partition still holds the template back.
    let complete = rolling(set).is_some_and(|update| size > 0 || update.partition == 0)
        && [
            status.updated_replicas,
            status.replicas,
            status.available_replicas,
        ] == [size; 3];
    if complete || revisions.named(&status.current_revision).is_none() {
        status.current_revision.clone_from(update);
    }
    status.current_replicas = count(&|pod| revision_of(pod) == status.current_revision);
    note_failure(&mut status.conditions, failure, ctx.now);
    note_lost_nodes(ctx, set, members, &mut status, result);
    status
}

/// Reports pods that are not replaced because nobody knows whether they still run.
fn note_lost_nodes(
    ctx: &Context<'_>,
    set: &StatefulSet,
    members: &Members<'_>,
    status: &mut StatefulSetStatus,
    result: &mut Reconciled,
) {
    let lost: Vec<&Pod> = members.pods().filter(|pod| is_taken_for_lost(pod)).collect();
    if lost.is_empty() {
        return status
            .conditions
            .retain(|condition| condition.r#type != WAITING_FOR_NODE);
    }
    let pods: Vec<&str> = lost.iter().map(|pod| pod.metadata.name.as_str()).collect();
    let nodes: BTreeSet<&str> = lost.iter().map(|pod| pod.spec.node_name.as_str()).collect();
    let nodes: Vec<&str> = nodes.into_iter().collect();
    let message = format!(
        "{} may still run on {}, which stopped reporting, so no other pod gets the name. If the machine is off for good: skep node \
         lost {}",
        pods.join(", "),
        nodes.join(", "),
        nodes.join(" ")
    );
    let known = Condition::find(&status.conditions, WAITING_FOR_NODE);
    if known.is_some_and(|known| known.message == message) {
        return;
    }
    result
        .events
        .push(EventNote::warning(set, NAME, WAITING_FOR_NODE, message.as_str()));
    let condition = Condition {
        last_transition_time: Some(ctx.now),
        ..Condition::new(WAITING_FOR_NODE, ConditionStatus::True, "NodeLost", message)
    };
    Condition::set(&mut status.conditions, condition);
}
