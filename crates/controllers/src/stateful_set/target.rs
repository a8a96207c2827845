//! Which revision each pod of a stateful set is to have.

use skep_api::{ControllerRevision, Pod, StatefulSet};

use super::{
    members::{self, Members},
    rolling,
};
use crate::{
    Context, Reconciled,
    pods::{is_active, number},
    revisions::{Revisions, revision_of},
    rollout::{Observed, Rollout},
};

/// The revisions by ordinal. A canary step is a partition that the controller moves.
pub(super) struct Target<'a> {
    /// The revision of the current template.
    pub(super) update: &'a ControllerRevision,
    /// The revision below the partition.
    kept: &'a ControllerRevision,
    /// The first ordinal that gets the current template.
    partition: i32,
    /// True if pods below the partition are replaced as well when they have another revision, such as an earlier canary's.
    is_canary: bool,
}

impl<'a> Target<'a> {
    pub(super) fn of(set: &StatefulSet, revisions: &'a Revisions<'_>, rollout: &Rollout) -> Self {
        let (kept, count) = match &rollout.hold {
            Some(hold) => (&hold.stable, set.spec.replicas - hold.new_pods(set.spec.replicas)),
            None => (&set.status.current_revision, partition(set)),
        };
        Self {
            update: &revisions.update,
            kept: revisions.named(kept).unwrap_or(&revisions.update),
            partition: members::first(set).saturating_add(count),
            is_canary: rollout.hold.is_some(),
        }
    }

    /// The revision that the pod with this number is created with.
    pub(super) fn revision(&self, ordinal: i32) -> &'a ControllerRevision {
        if ordinal < self.partition {
            self.kept
        } else {
            self.update
        }
    }

    /// True if a rolling update is to replace the pod.
    pub(super) fn is_stale(&self, ordinal: i32, pod: &Pod) -> bool {
        (ordinal >= self.partition || self.is_canary)
            && revision_of(pod) != self.revision(ordinal).metadata.name
    }
}

/// Advances the rollout of the revision `update`.
pub(super) fn supervise<'a>(
    ctx: &Context<'a>,
    set: &StatefulSet,
    members: &Members<'a>,
    update: &str,
    result: &mut Reconciled,
) -> Option<Rollout> {
    let min_ready_seconds = set.spec.min_ready_seconds;
    let active = members.pods().filter(|pod| is_active(pod));
    let (new, old): (Vec<&Pod>, Vec<&Pod>) = active.partition(|pod| revision_of(pod) == update);
    let seen = Observed {
        revision: update,
        size: set.spec.replicas,
        partition: partition(set),
        min_ready_seconds,
        available: number(
            new.iter()
                .filter(|pod| pod.is_available(min_ready_seconds, ctx.now))
                .count(),
        ),
        old: number(old.len()),
        new_pods: &|| new.clone(),
    };
    Rollout::supervise(ctx, set, &seen, result)
}

fn partition(set: &StatefulSet) -> i32 {
    rolling(set).map_or(0, |update| update.partition)
}
