//! Replacement of failed pods with an increasing delay. The delay is derived from the pod, so any leader can continue it.

use std::time::Duration;

use skep_api::marks::FAILURES;
use skep_api::{Condition, Pod, Time};

use crate::{
    clock::is_ahead,
    node::is_taken_for_lost,
    pods::{counts_differently, fails_differently},
};

/// Delay after the first failure; it doubles with each further one.
const DELAY_FIRST: Duration = Duration::from_secs(1);

const DELAY_MAX: Duration = Duration::from_secs(15 * 60);

/// True if the pod has terminated and none of its containers is still being stopped.
pub(crate) fn is_over(pod: &Pod) -> bool {
    let status = &pod.status;
    let mut containers = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    pod.is_terminal() && containers.all(|status| status.state.running.is_none())
}

/// When a failed pod is replaced.
pub(crate) fn replaced_at(pod: &Pod, now: Time) -> Time {
    let delay = DELAY_FIRST.saturating_mul(1 << failures_before(pod).min(16));
    ended_at(pod, now).plus(delay.min(DELAY_MAX))
}

/// Notes in a pod that it replaces a failed one. A pod that has run for longer than the longest delay starts a new count.
pub(crate) fn count(pod: &mut Pod, failed: &Pod, now: Time) {
    let began = failed.metadata.creation_timestamp.unwrap_or_default();
    if ended_at(failed, now).since(began) < DELAY_MAX {
        let failures = failures_before(failed).saturating_add(1);
        pod.metadata
            .annotations
            .insert(FAILURES.to_owned(), failures.to_string());
    }
}

/// True if the change of a pod matters to a controller that replaces failed pods and reports those on lost nodes.
pub(crate) fn matters(before: Option<&Pod>, after: Option<&Pod>) -> bool {
    let facts = |pod: &Pod| (is_over(pod), is_taken_for_lost(pod));
    counts_differently(before, after)
        || fails_differently(before, after)
        || before.map(facts) != after.map(facts)
}

fn failures_before(pod: &Pod) -> u32 {
    let count = pod.metadata.annotations.get(FAILURES);
    count.and_then(|count| count.parse().ok()).unwrap_or(0)
}

/// When the pod stopped being ready, or else when it was created. The time of a clock that is ahead does not count.
fn ended_at(pod: &Pod, now: Time) -> Time {
    let ready = Condition::find(&pod.status.conditions, "Ready");
    [
        ready.and_then(|ready| ready.last_transition_time),
        pod.metadata.creation_timestamp,
    ]
    .into_iter()
    .flatten()
    .filter(|time| !is_ahead(*time, now))
    .max()
    .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{at, pod};

    use super::*;

    #[test]
    fn the_delay_doubles_until_a_pod_has_run_for_long() {
        let failed = |failures: &str, ended: u64| {
            let mut pod = pod("web-0").annotation(FAILURES, failures).failed(1).build();
            let ready = Condition {
                last_transition_time: Some(at(ended)),
                ..Condition::new("Ready", skep_api::ConditionStatus::False, "", "")
            };
            pod.status.conditions = vec![ready];
            pod
        };
        let waits = ["0", "1", "5", "40"]
            .map(|count| replaced_at(&failed(count, 60), at(60)).since(at(60)).as_secs());
        assert_eq!(waits, [1, 2, 32, 900]);
        assert!(
            replaced_at(&failed("0", 1_000_000), at(60)) < at(60),
            "by a clock that was ahead"
        );
        let counted = |failed: &Pod| {
            let mut next = pod("web-0").build();
            count(&mut next, failed, at(1000));
            failures_before(&next)
        };
        assert_eq!((counted(&failed("2", 60)), counted(&failed("2", 1000))), (3, 0));
    }
}
