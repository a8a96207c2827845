//! The health of a rollout's new pods.

use skep_api::{
    Pod,
    rollout::{Policy, has_failed, problem},
};

use super::{Observed, share_of};
use crate::{Context, Reconciled, pods::number};

/// The new pods of a rollout.
pub(super) struct Health<'a> {
    /// Ordered by name.
    pub(super) pods: Vec<&'a Pod>,
    /// Pods that are available and have been ready for the policy's time.
    pub(super) healthy: i32,
}

impl<'a> Health<'a> {
    /// Counts the pods, and requests a reconciliation for the next one that becomes healthy.
    pub(super) fn of(
        ctx: &Context<'_>,
        policy: &Policy,
        seen: &Observed<'_, 'a>,
        result: &mut Reconciled,
    ) -> Self {
        if !policy.supervised {
            return Self {
                pods: Vec::new(),
                healthy: seen.available,
            };
        }
        let mut pods = (seen.new_pods)();
        pods.sort_by_key(|pod| &pod.metadata.name);
        let healthy_at = |pod: &&Pod| {
            let proven = pod.available_at(0)?.plus(policy.min_healthy);
            Some(proven.max(pod.available_at(seen.min_ready_seconds)?))
        };
        let mut healthy = 0;
        for at in pods.iter().filter_map(healthy_at) {
            if at <= ctx.now {
                healthy += 1;
            } else {
                result.again_at(ctx.now, at);
            }
        }
        Self { pods, healthy }
    }

    /// The reason, if more pods have failed than the policy allows.
    pub(super) fn too_many_failed(&self, policy: &Policy, size: i32) -> Option<String> {
        let failed: Vec<_> = self.pods.iter().filter(|pod| has_failed(pod)).collect();
        let first = failed
            .first()
            .filter(|_| number(failed.len()) > share_of(&policy.max_failed_pods, size, false))?;
        Some(format!(
            "{} of {} new pods failed: {}",
            failed.len(),
            self.pods.len(),
            describe(first)
        ))
    }

    /// The first pod that is not ready, with the reason.
    pub(super) fn first_problem(&self) -> Option<String> {
        self.pods
            .iter()
            .copied()
            .find(|pod| !pod.is_ready())
            .map(describe)
    }
}

fn describe(pod: &Pod) -> String {
    format!("{}: {}", pod.metadata.name, problem(pod))
}
