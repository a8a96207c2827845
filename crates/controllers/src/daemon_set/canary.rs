//! The rollout of a daemon set, and the nodes of its canary.

use skep_api::{ControllerRevision, DaemonSet, ObjectKey, Pod};
use skep_scheduler::{Fit, NodeFit};

use super::{
    nodes::{OnNode, fit_of},
    pod,
};
use crate::{
    Context, Reconciled,
    pods::number,
    revisions::hash_of,
    rollout::{Hold, Observed, Rollout},
};

/// Advances the rollout of the revision `update`.
pub(super) fn supervise<'a>(
    ctx: &Context<'a>,
    set: &DaemonSet,
    nodes: &[OnNode<'a>],
    update: &ControllerRevision,
    result: &mut Reconciled,
) -> Option<Rollout> {
    let min_ready_seconds = set.spec.min_ready_seconds;
    let pairs: Vec<_> = nodes
        .iter()
        .filter(|on| takes_part(on))
        .map(OnNode::wanted_and_other)
        .collect();
    let new: Vec<&Pod> = pairs.iter().filter_map(|(new, _)| *new).collect();
    // Pods on nodes that the new template does not select are old ones too. While no node is ready, all old pods count: an
    // outage must not complete the rollout.
    let old = nodes
        .iter()
        .filter(|on| takes_part(on) || on.fit == Fit::No || pairs.is_empty())
        .filter_map(|on| on.wanted_and_other().1);
    let seen = Observed {
        revision: &update.metadata.name,
        size: number(pairs.len()),
        partition: 0,
        min_ready_seconds,
        available: number(
            new.iter()
                .filter(|pod| pod.is_available(min_ready_seconds, ctx.now))
                .count(),
        ),
        old: number(old.count()),
        new_pods: &|| new.clone(),
    };
    Rollout::supervise(ctx, set, &seen, result)
}

/// Gives all nodes but the canary's the stable revision. The canary's are those that have the new pod, then the first by name:
/// the choice stays the same while a node is between its old and its new pod.
pub(super) fn hold<'a>(
    ctx: &Context<'_>,
    set: &DaemonSet,
    nodes: &mut [OnNode<'a>],
    hold: &Hold,
    stable: &'a ControllerRevision,
) {
    let size = number(nodes.iter().filter(|on| takes_part(on)).count());
    nodes.sort_by_cached_key(|on| (!takes_part(on), on.wanted_and_other().0.is_none(), on.node));
    let sample = pod::pod(set, stable);
    let fit = NodeFit::of(&sample.spec);
    for on in nodes
        .iter_mut()
        .skip(usize::try_from(hold.new_pods(size)).unwrap_or(0))
    {
        on.revision = hash_of(stable);
        on.fit = ctx
            .state
            .get(&ObjectKey::cluster(on.node))
            .map_or(Fit::No, |node| fit_of(&fit, node));
    }
}

/// An unready node counts only once it has the new pod, which may be the cause.
fn takes_part(on: &OnNode<'_>) -> bool {
    on.fit == Fit::Yes && (on.ready || on.wanted_and_other().0.is_some())
}
