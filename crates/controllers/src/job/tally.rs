//! Counts how pods have ended.

use std::collections::BTreeMap;

use skep_api::{
    IndexSet, Job, JobSpec, JobStatus, Pod, PodFailurePolicyAction as Action, PodPhase, RetriedIndexes, Time,
};
use skep_state::{Change, Verb};

use super::{PODS_PER_PASS_MAX, end, indexed, pods, policy};
use crate::pods::status_change;

/// The log takes a transaction as a whole, or not at all.
const TRANSACTION_BYTES_MAX: usize = 4 << 20;

/// The most indexes whose failures are remembered: a status that a client has written may name billions.
const RETRIED_MAX: usize = 100_000;

/// The indexes in a job's status.
#[derive(Clone, Debug, Default)]
pub(super) struct Indexes {
    pub(super) completed: IndexSet,
    /// Those that have failed for good.
    pub(super) failed: IndexSet,
    /// Number of failures of those that are tried again.
    pub(super) retried: BTreeMap<i32, i32>,
}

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
    } else if let Some(index) = indexed::index_of(&job.spec, pod) {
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
    let verdict = policy::verdict(&job.spec, pod);
    let action = verdict.as_ref().map_or(Action::Count, |verdict| verdict.action);
    if action == Action::Ignore {
        return;
    }
    status.failed = status.failed.saturating_add(1);
    if let Some(verdict) = verdict.filter(|_| action == Action::FailJob) {
        end::fail(status, end::POD_FAILURE_POLICY, verdict.message, now);
    }
    if let Some(index) = indexed::index_of(&job.spec, pod) {
        indexes.fail(&job.spec, index, action == Action::FailIndex);
    }
}

impl Indexes {
    pub(super) fn of(status: &JobStatus) -> Self {
        let parse = |text: &str| text.parse::<IndexSet>().unwrap_or_default();
        let groups = status.retried_indexes.iter();
        let retried = groups.flat_map(|group| {
            let indexes = parse(&group.indexes).iter().take(RETRIED_MAX).collect::<Vec<_>>();
            indexes.into_iter().map(|index| (index, group.failures))
        });
        Self {
            completed: parse(&status.completed_indexes),
            failed: parse(&status.failed_indexes),
            retried: retried.take(RETRIED_MAX).collect(),
        }
    }

    fn write(self, job: &mut Job) {
        let succeeded = self.succeeded(&job.spec);
        let status = &mut job.status;
        let mut groups: BTreeMap<i32, IndexSet> = BTreeMap::new();
        for (index, failures) in self.retried {
            groups.entry(failures).or_default().insert(index);
        }
        let group = |(failures, indexes): (i32, IndexSet)| RetriedIndexes {
            failures,
            indexes: indexes.to_string(),
        };
        status.retried_indexes = groups.into_iter().map(group).collect();
        status.succeeded = succeeded.unwrap_or(status.succeeded);
        status.completed_indexes = self.completed.to_string();
        status.failed_indexes = self.failed.to_string();
    }

    /// Counts a failure of the index; it fails for good at its limit, if it has one.
    fn fail(&mut self, spec: &JobSpec, index: i32, at_once: bool) {
        let Some(limit) = spec.backoff_limit_per_index else {
            return;
        };
        if self.completed.contains(index) || self.failed.contains(index) {
            return;
        }
        let failures = self.retried.entry(index).or_default();
        *failures = failures.saturating_add(1);
        if at_once || *failures > limit {
            self.retried.remove(&index);
            self.failed.insert(index);
        }
    }

    /// The number of indexes of an Indexed job that have succeeded. The job may have shrunk since.
    pub(super) fn succeeded(&self, spec: &JobSpec) -> Option<i32> {
        let completions = spec.completions.filter(|_| spec.is_indexed())?;
        Some(self.completed.count_below(completions))
    }

    /// The indexes below `end` that are not over, ascending.
    pub(super) fn open(&self, end: i32) -> impl Iterator<Item = i32> {
        let over = [&self.completed, &self.failed];
        let first_from = move |mut index: i32| {
            while let Some(after) = over.iter().find_map(|ranges| ranges.end_of(index)) {
                index = after;
            }
            (index < end).then_some(index)
        };
        std::iter::successors(first_from(0), move |index| first_from(index + 1))
    }

    /// True if nothing remains to be done for the index.
    pub(super) fn is_over(&self, index: i32) -> bool {
        self.completed.contains(index) || self.failed.contains(index)
    }
}
