//! Taint-based eviction, and the status of pods on lost nodes.

use std::time::Duration;

use skep_admission::owners::{controller_of, recreates_pods};
use skep_api::{
    Condition, ConditionStatus, Kind, Node, Pod, Resource, StatefulSet, Taint, TaintEffect, Time,
};
use skep_state::{Change, DeleteOptions, Precondition, State};

use super::{NAME, taints::is_outage};
use crate::{Context, EventNote, Reconciled, Settings, pods::disrupted};

/// Reason of a pod that is not ready because its node is lost.
const NODE_NOT_READY: &str = "NodeNotReady";

/// Reason of a pod that cannot terminate because its node is lost.
const NODE_LOST: &str = "NodeLost";

/// Interval between checks of pods that stay because no other node has room.
const HELD_AGAIN: Duration = Duration::from_secs(20);

/// When the node's `NoExecute` taints evict the pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Deadlines {
    /// Because the node is not ready or lost: the pod is evicted only if it fits elsewhere.
    pub outage: Option<Time>,
    /// Because of a taint set by a user: the pod is evicted in any case.
    pub order: Option<Time>,
}

/// Evicts the pods whose toleration of a `NoExecute` taint has expired, and requests a reconciliation for the next one.
///
/// If the node is not ready or lost, a pod is evicted only if another node has room for it, and not during a widespread
/// outage, nor for a lease after a write has failed.
pub(super) fn evict(ctx: &Context<'_>, node: &Node, result: &mut Reconciled) {
    if !super::drives_pods_out(node) {
        return;
    }
    let is_due = |deadline: Option<Time>| deadline.is_some_and(|deadline| deadline <= ctx.now);
    for pod in ctx.state.pods_on(&node.metadata.name) {
        if pod.is_terminal() || pod.metadata.is_deleting() {
            continue;
        }
        let deadlines = deadlines(ctx.state, ctx.settings, ctx.now, node, pod);
        for deadline in [deadlines.order, deadlines.outage].into_iter().flatten() {
            if ctx.now < deadline {
                result.again_at(ctx.now, deadline);
            }
        }
        if !is_due(deadlines.order) {
            if !is_due(deadlines.outage) {
                continue;
            }
            if let Some(left) = ctx.outages.unsure_for(ctx.at, ctx.lease_duration()) {
                result.again_at(ctx.now, ctx.now.plus(left));
                continue;
            }
            if ctx.outages.is_widespread() || !ctx.fits_elsewhere(pod) {
                result.again_at(ctx.now, ctx.now.plus(HELD_AGAIN));
                continue;
            }
        }
        if let Some(object) = ctx.state.object(Kind::Pod, &pod.key()) {
            let message = format!("Marking for deletion Pod {}", pod.key());
            result
                .events
                .push(EventNote::normal(pod, NAME, "TaintManagerEviction", message));
            let why = format!("Taints of node {} evict the pod", node.metadata.name);
            result.changes.extend([
                disrupted(pod, "DeletionByTaintManager", why, ctx.now),
                Change::delete(object, DeleteOptions::default()),
            ]);
        }
    }
}

/// The pods of unready nodes whose eviction is due: they stay only as long as no other node has room.
pub(crate) fn stranded_pods<'a>(
    state: &'a State,
    settings: &'a Settings,
    now: Time,
) -> impl Iterator<Item = &'a Pod> {
    let unready = state
        .list::<Node>(None)
        .filter(|node| node.spec.taints.iter().any(is_outage));
    unready.flat_map(move |node| {
        let is_due = move |pod: &&Pod| {
            deadlines(state, settings, now, node, pod)
                .outage
                .is_some_and(|deadline| deadline <= now)
        };
        state.pods_on(&node.metadata.name).filter(is_due)
    })
}

/// When a pod with a replicated volume leaves its unready node; `None` for never. Such a volume fences the pod of a stateful set, which
/// therefore need not stay for ever, unless its template requires it.
pub(crate) fn outage_deadline(ctx: &Context<'_>, node: &Node, pod: &Pod) -> Option<Time> {
    deadlines(ctx.state, ctx.settings, ctx.now, node, pod)
        .outage
        .or_else(|| {
            let mut taints = node.spec.taints.iter();
            let taint = taints.find(|taint| is_outage(taint) && taint.effect == TaintEffect::NoExecute)?;
            let set = StatefulSet::from_object(controller_of(ctx.state, &pod.metadata)?)?;
            let is_defaulted = !set
                .spec
                .template
                .spec
                .tolerations
                .iter()
                .any(|own| own.tolerates(taint));
            Some(
                taint
                    .time_added?
                    .plus(ctx.settings.default_toleration.filter(|_| is_defaulted)?),
            )
        })
}

/// When the pod is evicted from the node; never if no time is set.
pub(super) fn deadlines(state: &State, settings: &Settings, now: Time, node: &Node, pod: &Pod) -> Deadlines {
    let mut deadlines = Deadlines::default();
    let taints = node.spec.taints.iter();
    for taint in taints.filter(|taint| taint.effect == TaintEffect::NoExecute) {
        let toleration_time = if is_outage(taint) {
            outage_toleration_time(state, settings, pod, taint)
        } else {
            toleration_time(pod, taint).unwrap_or(Some(Duration::ZERO))
        };
        let Some(toleration_time) = toleration_time else {
            continue;
        };
        let deadline = taint.time_added.unwrap_or(now).plus(toleration_time);
        let earliest = if is_outage(taint) {
            &mut deadlines.outage
        } else {
            &mut deadlines.order
        };
        *earliest = Some(earliest.map_or(deadline, |earlier| earlier.min(deadline)));
    }
    deadlines
}

/// How long the pod's own tolerations tolerate the taint; an inner `None` means for ever, an outer one that no toleration
/// matches.
fn toleration_time(pod: &Pod, taint: &Taint) -> Option<Option<Duration>> {
    let mut tolerations = pod.spec.tolerations.iter();
    let toleration = tolerations.find(|toleration| toleration.tolerates(taint))?;
    let seconds = toleration.toleration_seconds;
    Some(seconds.map(|seconds| Duration::from_secs(u64::try_from(seconds).unwrap_or(0))))
}

/// How long the pod tolerates an unready or lost node; `None` means for ever. For pods from before
/// admission added tolerations, the cluster's default applies, and for ever if no owner would recreate the pod.
fn outage_toleration_time(state: &State, settings: &Settings, pod: &Pod, taint: &Taint) -> Option<Duration> {
    let is_defaulted = || {
        let template = controller_of(state, &pod.metadata).and_then(|owner| owner.pod_template());
        template
            .is_some_and(|(template, _)| !template.spec.tolerations.iter().any(|own| own.tolerates(taint)))
    };
    // Switching evictions off also protects the pods that got a limit before.
    if settings.default_toleration.is_none() && is_defaulted() {
        return None;
    }
    toleration_time(pod, taint)
        .unwrap_or_else(|| settings.default_toleration.filter(|_| is_made_again(state, pod)))
}

/// True if the pod has an owner that recreates it.
pub(super) fn is_made_again(state: &State, pod: &Pod) -> bool {
    let owner = controller_of(state, &pod.metadata);
    owner.is_some_and(|owner| recreates_pods(owner.kind().as_str()))
}

/// True if the pod was marked as not ready because its node was lost, until its agent reports again.
pub fn is_taken_for_lost(pod: &Pod) -> bool {
    let ready = Condition::find(&pod.status.conditions, "Ready");
    pod.status.reason == NODE_LOST || ready.is_some_and(|ready| ready.reason == NODE_NOT_READY)
}

/// The condition that excludes the pod from quotas.
fn overdue(now: Time, node: &str) -> Condition {
    let message = format!("Its grace period is over, and node {node} does not say whether it has ended");
    Condition {
        last_transition_time: Some(now),
        ..Condition::new(Pod::OVERDUE, ConditionStatus::True, NODE_LOST, message)
    }
}

/// Marks the pods of a lost node as not ready, and terminating ones as overdue.
pub(super) fn mark_unreachable(ctx: &Context<'_>, node: &Node, result: &mut Reconciled) {
    for pod in ctx
        .state
        .pods_on(&node.metadata.name)
        .filter(|pod| !pod.is_terminal())
    {
        let mut wanted = pod.clone();
        let was_ready = pod.is_ready_but_for_gates();
        if was_ready {
            let message = format!("Node {} has stopped reporting", node.metadata.name);
            let condition = Condition {
                last_transition_time: Some(ctx.now),
                ..Condition::new("Ready", ConditionStatus::False, NODE_NOT_READY, message)
            };
            Condition::set(&mut wanted.status.conditions, condition);
            result
                .events
                .push(EventNote::warning(pod, NAME, NODE_NOT_READY, "Node is not ready"));
        }
        if pod.metadata.is_deleting() {
            NODE_LOST.clone_into(&mut wanted.status.reason);
            let node = &node.metadata.name;
            let name = &pod.metadata.name;
            wanted.status.message = format!("Node {node} which was running pod {name} is unresponsive");
            match pod.metadata.deletion_timestamp {
                Some(deadline) if ctx.now < deadline => result.again_at(ctx.now, deadline),
                _ => drop(Condition::set(
                    &mut wanted.status.conditions,
                    overdue(ctx.now, node),
                )),
            }
        }
        if wanted.status != pod.status {
            let only_if = Precondition::of(&wanted.clone().into());
            result.changes.push(Change {
                only_if,
                ..Change::update_status(wanted)
            });
        }
    }
}
