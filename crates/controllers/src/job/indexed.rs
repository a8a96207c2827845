//! Indexed jobs: one pod at a time for each index.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{Job, Pod, PodReplacementPolicy, Time};

use super::{
    PODS_PER_PASS_MAX,
    adjustment::{Adjustment, size},
    backoff,
    indexes::{Indexes, index_of},
    pods::Pods,
};

/// The lowest indexes that are not over get pods, as many as may run at the same time.
pub(super) fn adjust<'a>(job: &Job, pods: &Pods<'a>, indexes: &Indexes, now: Time) -> Adjustment<'a> {
    let spec = &job.spec;
    let parallelism = size(spec.parallelism);
    let mut adjustment = Adjustment::default();
    let mut running: BTreeMap<i32, &Pod> = BTreeMap::new();
    for pod in &pods.active {
        match index_of(spec, pod).filter(|index| !indexes.is_over(*index) && !running.contains_key(index)) {
            Some(index) => drop(running.insert(index, pod)),
            None => adjustment.surplus.push(pod),
        }
    }
    while running.len() > parallelism {
        adjustment.surplus.extend(running.pop_last().map(|(_, pod)| pod));
    }
    let mut ending = BTreeSet::new();
    if spec.replaces() == PodReplacementPolicy::Failed {
        ending.extend(pods.terminating.iter().filter_map(|pod| index_of(spec, pod)));
    }
    let slots = parallelism
        .saturating_sub(running.len() + ending.len())
        .min(PODS_PER_PASS_MAX);
    let pauses = Pauses::of(job, pods, indexes, now);
    let free = |index: &i32| !running.contains_key(index) && !ending.contains(index);
    for index in indexes.open(spec.completions.unwrap_or(0)).filter(free) {
        if adjustment.missing.len() >= slots {
            break;
        }
        match pauses.until(index) {
            Some(until) => adjustment.wait(until),
            None => adjustment.missing.push(Some(index)),
        }
        if matches!(pauses, Pauses::All(Some(_))) {
            break;
        }
    }
    adjustment
}

/// Until when indexes wait after failures.
enum Pauses {
    /// All of them, or none.
    All(Option<Time>),
    /// Each on its own.
    Each(BTreeMap<i32, Time>),
}

impl Pauses {
    fn of(job: &Job, pods: &Pods<'_>, indexes: &Indexes, now: Time) -> Self {
        if job.spec.backoff_limit_per_index.is_none() {
            return Self::All(backoff::of_job(&job.status, now));
        }
        let mut last: BTreeMap<i32, &Pod> = BTreeMap::new();
        for pod in &pods.ended {
            let index = index_of(&job.spec, pod).filter(|index| indexes.failures(*index) > 0);
            let Some(index) = index else { continue };
            let latest = last.entry(index).or_insert(pod);
            if backoff::ended_at(pod) > backoff::ended_at(latest) {
                *latest = pod;
            }
        }
        let until = |(index, pod): (i32, &Pod)| {
            Some((
                index,
                backoff::of_index(&job.status, indexes.failures(index), pod, now)?,
            ))
        };
        Self::Each(last.into_iter().filter_map(until).collect())
    }

    fn until(&self, index: i32) -> Option<Time> {
        match self {
            Self::All(until) => *until,
            Self::Each(until) => until.get(&index).copied(),
        }
    }
}
