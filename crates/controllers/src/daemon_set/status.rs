//! A daemon set's status: numbers of nodes, and conditions.

use skep_api::{DaemonSet, DaemonSetStatus, Pod};
use skep_scheduler::Fit;

use super::nodes::OnNode;
use crate::{
    Context, Reconciled,
    creation::note_failure,
    pods::{is_active, number},
    revisions::revision_of,
};

/// Computes the status, and requests a reconciliation for the next pod that becomes available.
pub(super) fn of(
    ctx: &Context<'_>,
    set: &DaemonSet,
    nodes: &[OnNode<'_>],
    update: &str,
    failure: Option<String>,
    result: &mut Reconciled,
) -> DaemonSetStatus {
    let min_ready = set.spec.min_ready_seconds;
    let pods = nodes.iter().flat_map(|on| &on.pods).filter(|pod| is_active(pod));
    let waiting = pods.filter_map(|pod| pod.available_at(min_ready));
    for at in waiting.filter(|at| *at > ctx.now) {
        result.again_at(ctx.now, at);
    }
    let wanted = || nodes.iter().filter(|on| on.fit == Fit::Yes);
    let with = |holds: &dyn Fn(&Pod) -> bool| {
        let has = |on: &&OnNode<'_>| on.pods.iter().any(|pod| is_active(pod) && holds(pod));
        number(wanted().filter(has).count())
    };
    let desired = number(wanted().count());
    let available = with(&|pod| pod.is_available(min_ready, ctx.now));
    let misscheduled = nodes
        .iter()
        .filter(|on| on.fit != Fit::Yes && !on.pods.is_empty());
    let mut status = DaemonSetStatus {
        observed_generation: set.metadata.generation,
        desired_number_scheduled: desired,
        current_number_scheduled: number(wanted().filter(|on| !on.pods.is_empty()).count()),
        number_misscheduled: number(misscheduled.count()),
        number_ready: with(&Pod::is_ready),
        updated_number_scheduled: with(&|pod| revision_of(pod) == update),
        number_available: available,
        number_unavailable: desired - available,
        ..set.status.clone()
    };
    note_failure(&mut status.conditions, failure, ctx.now);
    status
}
