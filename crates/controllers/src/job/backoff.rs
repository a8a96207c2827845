//! Pauses after failures.

use std::time::Duration;

use skep_api::{Job, JobStatus, Pod, Time};

const FIRST: Duration = Duration::from_secs(10);
const LONGEST: Duration = Duration::from_secs(360);

/// The pause after this many failures in a row: it doubles each time.
fn pause(failures: i32) -> Duration {
    let doublings = u32::try_from(failures).unwrap_or(0).saturating_sub(1).min(10);
    if failures <= 0 {
        return Duration::ZERO;
    }
    FIRST.saturating_mul(1 << doublings).min(LONGEST)
}

/// When the job may create its next pod, if that is not now.
pub(super) fn of_job(status: &JobStatus, now: Time) -> Option<Time> {
    let at = status.last_failure_time?.plus(pause(status.failures_in_a_row));
    if_pending(at, now)
}

/// The end of a pause, unless it has passed, or is too far ahead for a pause: then the clock was set back.
fn if_pending(end: Time, now: Time) -> Option<Time> {
    (now < end && end.since(now) <= LONGEST).then_some(end)
}

/// When a job that waits after failures creates its next pod; `None` if it does not wait, or each index on its own.
pub fn retries_at(job: &Job, now: Time) -> Option<Time> {
    let waits =
        job.status.active == 0 && !job.spec.is_suspended() && job.spec.backoff_limit_per_index.is_none();
    of_job(&job.status, now).filter(|_| waits && job.end().is_none())
}

/// When the next pod of an index may be created that has failed this often, last with this pod, if that is not now.
pub(super) fn of_index(status: &JobStatus, failures: i32, last: &Pod, now: Time) -> Option<Time> {
    // The clock of the pod's node may be ahead.
    let ended_at = ended_at(last)?.min(status.last_failure_time?);
    if_pending(ended_at.plus(pause(failures)), now)
}

/// When the last container of the pod exited.
pub(super) fn ended_at(pod: &Pod) -> Option<Time> {
    let status = &pod.status;
    let statuses = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    let ends = statuses.filter_map(|status| status.state.terminated.as_ref()?.finished_at);
    ends.max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_was_set_back_does_not_stall_the_job() {
        let at = Time::from_secs;
        let status = JobStatus {
            failures_in_a_row: 1,
            last_failure_time: Some(at(9000)),
            ..JobStatus::default()
        };
        assert_eq!(
            [9000, 100].map(|now| of_job(&status, at(now))),
            [Some(at(9010)), None]
        );
    }

    #[test]
    fn pauses_double_up_to_six_minutes() {
        let secs = [0, 1, 2, 3, 6, 7, i32::MAX].map(|failures| pause(failures).as_secs());
        assert_eq!(secs, [0, 10, 20, 40, 320, 360, 360]);
    }
}
