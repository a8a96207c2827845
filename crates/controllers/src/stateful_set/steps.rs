//! Decides which pods of a stateful set are created and deleted next.

use std::time::Duration;

use skep_api::{Condition, Pod, PodManagementPolicyType, StatefulSet, Time};

use super::{members::Members, rolling, target::Target};
use crate::{
    Context, Reconciled,
    allowance::Allowance,
    clock::is_pausing,
    failed_pods::{is_over, replaced_at},
    node::is_taken_for_lost,
    pods::is_active,
    revisions::revision_of,
};

/// The most pods created or replaced in one pass; the next one continues.
const PODS_PER_PASS_MAX: usize = 500;

/// How long an update waits for a pod that has stopped being ready. Kubernetes waits for ever.
const RECOVERY: Duration = Duration::from_secs(60);

/// The pods to create and delete next.
#[derive(Debug, Default)]
pub(super) struct Steps<'a> {
    /// Numbers of missing pods, each with the failed pod that it replaces.
    pub(super) create: Vec<(i32, Option<&'a Pod>)>,
    pub(super) delete: Vec<&'a Pod>,
    /// Why missing pods are not created.
    pub(super) refusal: Option<String>,
}

/// The next steps towards the set's size and its revisions.
pub(super) fn next<'a>(
    ctx: &Context<'a>,
    set: &'a StatefulSet,
    members: &Members<'a>,
    target: &Target<'_>,
    result: &mut Reconciled,
) -> Steps<'a> {
    let mut pass = Pass {
        ctx,
        set,
        members,
        target,
        steps: Steps::default(),
        result,
    };
    let complete = pass.fill();
    if complete || !pass.is_ordered() {
        pass.shrink();
    }
    pass.roll();
    pass.steps
}

struct Pass<'p, 'a> {
    ctx: &'p Context<'a>,
    set: &'a StatefulSet,
    members: &'p Members<'a>,
    target: &'p Target<'p>,
    steps: Steps<'a>,
    result: &'p mut Reconciled,
}

impl<'a> Pass<'_, 'a> {
    fn is_ordered(&self) -> bool {
        self.set.spec.pod_management_policy == PodManagementPolicyType::OrderedReady
    }

    fn is_available(&self, pod: &Pod) -> bool {
        is_active(pod) && pod.is_available(self.set.spec.min_ready_seconds, self.ctx.now)
    }

    /// Creates missing pods; true if all wanted pods are available. In order, a pod is created once all lower ones are
    /// available.
    fn fill(&mut self) -> bool {
        let members = self.members;
        let missing = members.ordinals.len() - members.wanted.len();
        let mut allowance = Allowance::of(self.ctx, &self.set.spec, members.counts(), missing);
        let mut complete = true;
        for ordinal in members.ordinals.clone() {
            let available = match members.wanted.get(&ordinal).copied() {
                None if allowance.pods == 0 => {
                    self.steps.refusal = allowance.refusal;
                    return false;
                }
                None => {
                    allowance.pods -= 1;
                    self.steps.create.push((ordinal, None));
                    false
                }
                Some(pod) if is_over(pod) && !pod.metadata.is_deleting() => {
                    self.replace_failed(ordinal, pod);
                    false
                }
                Some(pod) => self.is_available(pod),
            };
            complete &= available;
            if !complete && self.is_ordered() || self.steps.create.len() >= PODS_PER_PASS_MAX {
                return false;
            }
        }
        complete
    }

    /// Replaces a failed pod after its delay, and at once if it has an old template.
    fn replace_failed(&mut self, ordinal: i32, pod: &'a Pod) {
        let at = replaced_at(pod, self.ctx.now);
        if self.ctx.now < at && revision_of(pod) == self.target.revision(ordinal).metadata.name {
            return self.result.again_at(self.ctx.now, at);
        }
        self.steps.delete.push(pod);
        if pod.metadata.finalizers.is_empty() {
            self.steps.create.push((ordinal, Some(pod)));
        }
    }

    /// Deletes surplus pods. In order, the highest goes first, and the next one once it is gone; as in Kubernetes, pods that
    /// are not available stop that, except for the lowest of them.
    fn shrink(&mut self) {
        let is_sound = |pod: &Pod| pod.is_terminal() || self.is_available(pod);
        let surplus = &self.members.surplus;
        let lowest_ill = surplus.iter().rposition(|pod| !is_sound(pod));
        if !self.is_ordered() {
            let pods = surplus.iter().filter(|pod| !pod.metadata.is_deleting());
            return self.steps.delete.extend(pods);
        }
        if let Some(highest) = surplus.first().copied()
            && !highest.metadata.is_deleting()
            && lowest_ill.is_none_or(|ill| ill == 0 || is_sound(highest))
        {
            self.steps.delete.push(highest);
        }
    }

    /// Replaces pods of other revisions, the highest first, as far as `maxUnavailable` allows.
    ///
    /// Pods that are not ready come before all others: they are what a broken template has left, and waiting for them
    /// would take for ever. Only as many of the new revision are tried at a time as may be unavailable, and pods on lost nodes
    /// are left alone, as they may come back.
    fn roll(&mut self) {
        let Some(limit) = rolling(self.set).map(|update| {
            let size = self.set.spec.replicas.max(0).unsigned_abs();
            let limit = update
                .max_unavailable
                .as_ref()
                .and_then(|most| most.scaled(size, true))
                .unwrap_or(1);
            usize::try_from(limit).unwrap_or(usize::MAX).max(1)
        }) else {
            return;
        };
        let wanted = &self.members.wanted;
        let is_available = |pod: &Pod| self.is_available(pod);
        let available = wanted.values().filter(|pod| is_available(pod)).count();
        let mut unavailable = self.members.ordinals.len() - available;
        let tried = wanted.values().filter(|pod| {
            !is_available(pod)
                && (pod.metadata.is_deleting() || revision_of(pod) == self.target.update.metadata.name)
        });
        let mut tried = tried.count() + self.steps.create.len();
        let stale = wanted
            .iter()
            .rev()
            .filter(|(ordinal, pod)| is_active(pod) && self.target.is_stale(**ordinal, pod));
        // An old pod that is ready serves, even if `minReadySeconds` was raised along with the template.
        let (sound, ill): (Vec<&Pod>, Vec<&Pod>) = stale.map(|(_, pod)| *pod).partition(|pod| pod.is_ready());
        let mut delete = Vec::new();
        for pod in ill.into_iter().filter(|pod| !is_taken_for_lost(pod)) {
            if let Some(until) =
                recovers_until(self.set, pod).filter(|until| is_pausing(*until, RECOVERY, self.ctx.now))
            {
                self.result.again_at(self.ctx.now, until);
            } else if tried < limit {
                delete.push(pod);
                tried += 1;
            }
        }
        for pod in sound.into_iter().filter(|_| self.members.surplus.is_empty()) {
            if unavailable < limit {
                delete.push(pod);
                unavailable += 1;
            }
        }
        self.steps.delete.extend(delete);
    }
}

/// For an unready pod that no broken template explains: it has the last complete revision, has been ready, and still runs.
fn recovers_until(set: &StatefulSet, pod: &Pod) -> Option<Time> {
    let status = &pod.status;
    let since = Condition::find(&status.conditions, "Ready")?.last_transition_time?;
    let runs = status
        .container_statuses
        .iter()
        .all(|one| one.state.running.is_some());
    (runs && revision_of(pod) == set.status.current_revision && status.start_time? < since)
        .then(|| since.plus(RECOVERY))
}
