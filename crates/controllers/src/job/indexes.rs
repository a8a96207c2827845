//! The completion indexes of an indexed job, as its status records them.

use std::collections::BTreeMap;

use skep_api::{IndexSet, Job, JobSpec, JobStatus, Pod, RetriedIndexes, well_known};

use crate::pods::total;

/// The most indexes whose failures are remembered: a status that a client has written may name billions.
const RETRIED_MAX: usize = 100_000;

/// The indexes in a job's status.
#[derive(Clone, Debug, Default)]
pub(super) struct Indexes {
    pub(super) completed: IndexSet,
    /// The indexes that have failed for good.
    pub(super) failed: IndexSet,
    /// Number of failures of those that are tried again.
    pub(super) retried: BTreeMap<i32, i32>,
    /// Number of further failures of those, which the failure policy has ignored.
    pub(super) ignored: BTreeMap<i32, i32>,
}

impl Indexes {
    pub(super) fn of(status: &JobStatus) -> Self {
        Self {
            completed: parse(&status.completed_indexes),
            failed: parse(&status.failed_indexes),
            retried: by_index(&status.retried_indexes),
            ignored: by_index(&status.ignored_failures),
        }
    }

    pub(super) fn write(self, job: &mut Job) {
        let succeeded = self.succeeded(&job.spec);
        let status = &mut job.status;
        status.retried_indexes = self.grouped(&self.retried);
        status.ignored_failures = self.grouped(&self.ignored);
        status.succeeded = succeeded.unwrap_or(status.succeeded);
        status.completed_indexes = self.completed.to_string();
        status.failed_indexes = self.failed.to_string();
    }

    /// Counts a failure of the index; it fails for good at its limit, if it has one.
    pub(super) fn fail(&mut self, spec: &JobSpec, index: i32, at_once: bool) {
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

    /// Counts a failure of the index that does not count towards its limit.
    pub(super) fn ignore(&mut self, spec: &JobSpec, index: i32) {
        if spec.backoff_limit_per_index.is_some() {
            let failures = self.ignored.entry(index).or_default();
            *failures = failures.saturating_add(1);
        }
    }

    /// The failures of an index, including the ignored ones.
    pub(super) fn failures(&self, index: i32) -> i32 {
        total(
            [&self.retried, &self.ignored]
                .into_iter()
                .filter_map(|counts| counts.get(&index).copied()),
        )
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

    /// The indexes that are not over, by their counts.
    fn grouped(&self, counts: &BTreeMap<i32, i32>) -> Vec<RetriedIndexes> {
        let mut groups: BTreeMap<i32, IndexSet> = BTreeMap::new();
        for (index, failures) in counts.iter().filter(|(index, _)| !self.is_over(**index)) {
            groups.entry(*failures).or_default().insert(*index);
        }
        let group = |(failures, indexes): (i32, IndexSet)| RetriedIndexes {
            failures,
            indexes: indexes.to_string(),
        };
        groups.into_iter().map(group).collect()
    }
}

fn parse(text: &str) -> IndexSet {
    text.parse().unwrap_or_default()
}

fn by_index(groups: &[RetriedIndexes]) -> BTreeMap<i32, i32> {
    let counts = groups.iter().flat_map(|group| {
        let indexes = Vec::from_iter(parse(&group.indexes).iter().take(RETRIED_MAX));
        indexes.into_iter().map(|index| (index, group.failures))
    });
    counts.take(RETRIED_MAX).collect()
}

/// The completion index of a pod, if the job has such an index.
pub(super) fn index_of(spec: &JobSpec, pod: &Pod) -> Option<i32> {
    let completions = spec.completions.filter(|_| spec.is_indexed())?;
    let index = pod.metadata.annotations.get(well_known::COMPLETION_INDEX)?;
    let index = index.parse().ok()?;
    (0..completions).contains(&index).then_some(index)
}
