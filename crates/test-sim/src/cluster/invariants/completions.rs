//! Each index of a job completes once: it is counted once, stays counted, and gets no pod after one has succeeded.

use std::collections::BTreeSet;

use skep_api::{
    Job, Pod, PodPhase,
    well_known::{COMPLETION_INDEX, JOB_UID},
};

use crate::cluster::history::Objects;

/// # Panics
/// If the count differs from the completed indexes, or one of them is forgotten.
pub(in crate::cluster) fn check_job(before: &Objects<Job>, job: &Job) {
    if !job.spec.is_indexed() {
        return;
    }
    let name = &job.metadata.name;
    let now = indexes(job);
    assert_eq!(
        usize::try_from(job.status.succeeded),
        Ok(now.len()),
        "job {name} miscounts {now:?}"
    );
    let before = before.get(&job.metadata.uid).map_or_default(indexes);
    assert!(
        now.is_superset(&before),
        "job {name} has forgotten some of {before:?}"
    );
}

/// # Panics
/// If the pod is new, and its index has succeeded. A pod that was being deleted is replaced, however it ends.
pub(in crate::cluster) fn check_pod(before: &Objects<Pod>, pod: &Pod) {
    let is_new = index(pod).is_some() && !before.contains_key(&pod.metadata.uid);
    let mut done = before
        .values()
        .filter(|other| other.status.phase == PodPhase::Succeeded && !other.metadata.is_deleting());
    assert!(
        !(is_new && done.any(|other| index(other) == index(pod))),
        "pod {} repeats an index that has succeeded",
        pod.metadata.name
    );
}

fn index(pod: &Pod) -> Option<(&String, &String)> {
    let labels = &pod.metadata.labels;
    labels.get(JOB_UID).zip(labels.get(COMPLETION_INDEX))
}

/// Reads `1,3-5` without the controller's own code.
fn indexes(job: &Job) -> BTreeSet<u32> {
    let ranges = job.status.completed_indexes.split_terminator(',');
    let bounds = ranges.map(|range| range.split_once('-').unwrap_or((range, range)));
    bounds
        .flat_map(|(first, last)| first.parse::<u32>().unwrap()..=last.parse().unwrap())
        .collect()
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{job, pod};

    use super::*;

    fn counted(succeeded: i32, indexes: &str) -> Job {
        let mut job = job("sum").uid("1").indexed().build();
        (job.status.succeeded, job.status.completed_indexes) = (succeeded, indexes.to_owned());
        job
    }

    #[test]
    #[should_panic(expected = "job sum miscounts {0, 1, 3}")]
    fn an_index_that_is_counted_twice_is_noticed() {
        check_job(&Objects::new(), &counted(4, "0-1,3"));
    }

    #[test]
    #[should_panic(expected = "job sum has forgotten")]
    fn a_forgotten_index_is_noticed() {
        check_job(&[("1".to_owned(), counted(1, "0"))].into(), &counted(1, "1"));
    }

    #[test]
    #[should_panic(expected = "pod b repeats an index")]
    fn a_second_run_is_noticed() {
        let of_index = |name| {
            pod(name)
                .uid(name)
                .label(JOB_UID, "1")
                .label(COMPLETION_INDEX, "0")
        };
        check_pod(
            &[("a".to_owned(), of_index("a").succeeded().build())].into(),
            &of_index("b").build(),
        );
    }
}
