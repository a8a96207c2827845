//! Counts how pods have ended.

use skep_api::{Job, Pod, PodFailurePolicyAction as Action, PodPhase, Time};
use skep_state::{Change, Verb};

use super::{
    PODS_PER_PASS_MAX, end,
    indexes::{self, Indexes},
    pods, policy,
};
use crate::pods::status_change;

/// The log takes a transaction as a whole, or not at all.
const TRANSACTION_BYTES_MAX: usize = 4 << 20;

/// Counts as many of the pods as fit into one transaction, and releases them in it.
pub(super) fn count(job: &Job, ended: &[&Pod], now: Time) -> Change {
    let ended = &ended[..ended.len().min(fitting(ended))];
    let mut counted = job.clone();
    let mut indexes = Indexes::of(&job.status);
    for pod in ended {
        if pod.status.phase == PodPhase::Succeeded {
            succeeded(&mut counted, &mut indexes, pod);
        } else {
            failed(&mut counted, &mut indexes, pod, now);
        }
    }
    indexes.write(&mut counted);
    let changes = std::iter::once(status_change(counted)).chain(ended.iter().map(|pod| pods::released(pod)));
    Change::new(Verb::All(changes.collect()))
}

/// How many of the pods fit into one transaction. They are alike, so the first one's size tells.
fn fitting(pods: &[&Pod]) -> usize {
    let document = pods.first().map(|pod| pod.to_json());
    let bytes = document.map_or(1, |document| document.len());
    (TRANSACTION_BYTES_MAX / bytes).clamp(1, PODS_PER_PASS_MAX)
}

fn succeeded(job: &mut Job, indexes: &mut Indexes, pod: &Pod) {
    let status = &mut job.status;
    status.failures_in_a_row = 0;
    if !job.spec.is_indexed() {
        status.succeeded = status.succeeded.saturating_add(1);
    } else if let Some(index) = indexes::index_of(&job.spec, pod) {
        indexes.retried.remove(&index);
        if !indexes.failed.contains(index) {
            indexes.completed.insert(index);
        }
    }
}

fn failed(job: &mut Job, indexes: &mut Indexes, pod: &Pod, now: Time) {
    let status = &mut job.status;
    // An ignored failure delays the next pod as others do: it must not be repeated without a pause.
    status.failures_in_a_row = status.failures_in_a_row.saturating_add(1);
    status.last_failure_time = Some(now);
    let policy_match = policy::policy_match(&job.spec, pod);
    let action = policy_match
        .as_ref()
        .map_or(Action::Count, |policy_match| policy_match.action);
    if action == Action::Ignore {
        if let Some(index) = indexes::index_of(&job.spec, pod) {
            indexes.ignore(&job.spec, index);
        }
        return;
    }
    status.failed = status.failed.saturating_add(1);
    if let Some(policy_match) = policy_match.filter(|_| action == Action::FailJob) {
        end::fail(status, end::POD_FAILURE_POLICY, policy_match.message, now);
    }
    if let Some(index) = indexes::index_of(&job.spec, pod) {
        indexes.fail(&job.spec, index, action == Action::FailIndex);
    }
}
