//! Decides which pods of a daemon set are created and deleted next.

use skep_api::{DaemonSet, DaemonSetUpdateStrategyType, IntOrString, Pod};
use skep_scheduler::Fit;

use super::{nodes::OnNode, pod::Missing};
use crate::{
    Context, Reconciled,
    failed_pods::{is_over, replaced_at},
    pods::is_active,
    revisions::revision_of,
};

/// The pods to create and delete next.
#[derive(Debug, Default)]
pub(super) struct Steps<'a> {
    pub(super) create: Vec<Missing<'a>>,
    pub(super) delete: Vec<&'a Pod>,
}

/// The next steps towards one pod of its revision on each node. `update` is the hash of the current template's.
pub(super) fn next<'a>(
    ctx: &Context<'a>,
    set: &'a DaemonSet,
    nodes: &[OnNode<'a>],
    update: &str,
    result: &mut Reconciled,
) -> Steps<'a> {
    let limits = Limits::of(set, nodes);
    let mut pass = Pass {
        ctx,
        set,
        update,
        steps: Steps::default(),
        result,
    };
    let surges = limits.as_ref().is_some_and(|limits| limits.surge > 0);
    for on in nodes {
        pass.keep(on, surges);
    }
    match limits {
        Some(limits) if surges => pass.surge(nodes, limits.surge),
        Some(limits) => pass.replace(nodes, limits.unavailable),
        None => {}
    }
    pass.steps
}

/// The limits of a rolling update in nodes.
struct Limits {
    unavailable: usize,
    surge: usize,
}

impl Limits {
    /// Resolves percentages of the nodes that should have a pod, rounded up. `None` if pods are only replaced by hand.
    fn of(set: &DaemonSet, nodes: &[OnNode<'_>]) -> Option<Self> {
        let strategy = &set.spec.update_strategy;
        if strategy.r#type == DaemonSetUpdateStrategyType::OnDelete {
            return None;
        }
        let wanted = nodes.iter().filter(|on| on.fit == Fit::Yes).count();
        let wanted = u32::try_from(wanted).unwrap_or(u32::MAX);
        let scaled = |bound: &Option<IntOrString>| {
            let bound = bound.as_ref().and_then(|bound| bound.scaled(wanted, true));
            usize::try_from(bound.unwrap_or(0)).unwrap_or(usize::MAX)
        };
        let update = strategy.rolling_update.clone().unwrap_or_default();
        let surge = scaled(&update.max_surge);
        Some(Self {
            unavailable: scaled(&update.max_unavailable).max(1),
            surge,
        })
    }
}

struct Pass<'p, 'a> {
    ctx: &'p Context<'a>,
    set: &'a DaemonSet,
    /// The hash of the current template's revision.
    update: &'p str,
    steps: Steps<'a>,
    result: &'p mut Reconciled,
}

impl<'a> Pass<'_, 'a> {
    fn is_available(&self, pod: &Pod) -> bool {
        is_active(pod) && pod.is_available(self.set.spec.min_ready_seconds, self.ctx.now)
    }

    /// True for an old pod that has to be replaced within the limits, even if `minReadySeconds` was raised along with the template.
    fn serves(pod: &Pod) -> bool {
        is_active(pod) && pod.is_ready()
    }

    /// Creates the missing pod of a node, and deletes failed and surplus ones.
    fn keep(&mut self, on: &OnNode<'a>, surges: bool) {
        if on.fit == Fit::No {
            let pods = on.pods.iter().filter(|pod| !pod.metadata.is_deleting());
            return self.steps.delete.extend(pods);
        }
        if on.fit == Fit::Yes && on.pods.is_empty() {
            return self.steps.create.push(on.missing(None));
        }
        for pod in on.pods.iter().copied().filter(|pod| is_over(pod)) {
            self.replace_failed(on, pod);
        }
        // During a rollout with surge, one pod of each template.
        let (new, old) = on.wanted_and_other();
        let active = on.pods.iter().copied().filter(|pod| is_active(pod));
        let oldest = active.clone().next();
        let stays = |pod: &Pod| {
            let kept = if surges { [new, old] } else { [oldest, None] };
            kept.into_iter()
                .flatten()
                .any(|kept| kept.metadata.uid == pod.metadata.uid)
        };
        self.steps.delete.extend(active.filter(|pod| !stays(pod)));
    }

    /// Replaces a failed pod after its delay, and at once if it has an old template.
    fn replace_failed(&mut self, on: &OnNode<'a>, pod: &'a Pod) {
        if pod.metadata.is_deleting() {
            return;
        }
        let at = replaced_at(pod, self.ctx.now);
        if self.ctx.now < at && revision_of(pod) == on.revision {
            return self.result.again_at(self.ctx.now, at);
        }
        self.steps.delete.push(pod);
        if on.fit == Fit::Yes && on.pods.len() == 1 && pod.metadata.finalizers.is_empty() {
            self.steps.create.push(on.missing(Some(pod)));
        }
    }

    /// Deletes old pods, as far as `maxUnavailable` allows; those that are not ready are always replaced.
    fn replace(&mut self, nodes: &[OnNode<'a>], limit: usize) {
        let mut unavailable = nodes.iter().filter(|on| self.holds_up(on)).count();
        for on in nodes.iter().filter(|on| on.fit == Fit::Yes && on.pods.len() == 1) {
            let (None, Some(old)) = on.wanted_and_other() else {
                continue;
            };
            if !Self::serves(old) {
                self.steps.delete.push(old);
            } else if unavailable < limit {
                self.steps.delete.push(old);
                unavailable += 1;
            }
        }
    }

    /// True for a node whose pod is unavailable and may be so because of the update. An unready node that does not have the
    /// new pod yet is not: a dead machine would stop every rollout.
    fn holds_up(&self, on: &OnNode<'_>) -> bool {
        let sound = on.pods.iter().any(|pod| self.is_available(pod));
        let (new, _) = on.new_and_old(self.update);
        !sound && (new.is_some() || on.ready && on.fit == Fit::Yes)
    }

    /// Creates new pods beside the old ones, as far as `maxSurge` allows, and deletes an old pod once the new one is available.
    fn surge(&mut self, nodes: &[OnNode<'a>], limit: usize) {
        let fitting = || nodes.iter().filter(|on| on.fit == Fit::Yes);
        let starts = |on: &&OnNode<'a>| match on.wanted_and_other() {
            (Some(new), Some(old)) => !self.is_available(new) && Self::serves(old),
            _ => false,
        };
        let mut surging = fitting().filter(starts).count();
        let mut create = Vec::new();
        let mut delete = Vec::new();
        for on in fitting() {
            match on.wanted_and_other() {
                (Some(new), Some(old)) if self.is_available(new) || !Self::serves(old) => {
                    delete.push(old);
                }
                (None, Some(old)) if on.pods.len() == 1 => {
                    let counts = Self::serves(old);
                    if !counts || surging < limit {
                        create.push(on.missing(None));
                        surging += usize::from(counts);
                    }
                }
                _ => {}
            }
        }
        self.steps.create.extend(create);
        self.steps.delete.extend(delete);
    }
}
