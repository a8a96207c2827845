//! Backoff: delays before retries.

use std::time::Duration;

use skep_api::Time;

use super::{Failure, NO_DEVICES, Work};

/// A run of this length resets the crash counter.
pub(super) const RESET_AFTER: Duration = Duration::from_secs(600);

/// How long a new failure is reported as such before its backoff is reported instead.
pub(super) const FRESH: Duration = Duration::from_secs(2);

const BACKOFF_MAX: Duration = Duration::from_secs(300);

/// The longest backoff for failures of the engine.
const ENGINE_BACKOFF_MAX: Duration = Duration::from_secs(5);

/// A time that lies further in the future than this stems from before the clock was set back.
const SKEW_MAX: Duration = Duration::from_secs(1);

/// The end of a delay; now if the clock was set back meanwhile, so that nothing waits for hours.
pub(super) fn until(happened: Time, wait: Duration, now: Time) -> Time {
    if happened > now.plus(SKEW_MAX) {
        now
    } else {
        happened.plus(wait)
    }
}

/// Delay before a restart after this many consecutive crashes: none, then 10 s doubling to 5 min.
pub(super) fn restart(crashes: u32) -> Duration {
    match crashes {
        0 | 1 => Duration::ZERO,
        more => doubled(Duration::from_secs(10), more - 2),
    }
}

/// Delay after a failure: 1 s for the node's own, 10 s for images and containers, doubling to 5 min. Failures of the engine
/// are retried every few seconds, as nothing signals its recovery.
pub(super) fn retry(work: &Work, failure: &Failure) -> Duration {
    let failures = failure.count;
    if failure.engine {
        return doubled(Duration::from_secs(1), failures.saturating_sub(1)).min(ENGINE_BACKOFF_MAX);
    }
    let first = match work {
        _ if failure.reason == NO_DEVICES => Duration::from_secs(1),
        Work::Image(_) | Work::Start(_) | Work::Holder | Work::Resize(_) | Work::ResizePod => {
            Duration::from_secs(10)
        }
        Work::Address
        | Work::Devices
        | Work::Volumes
        | Work::Hook(_)
        | Work::PreStop(_)
        | Work::Stop(_)
        | Work::Remove(_) => Duration::from_secs(1),
    };
    if failures == 0 {
        Duration::from_secs(1)
    } else {
        doubled(first, failures - 1)
    }
}

fn doubled(first: Duration, times: u32) -> Duration {
    first
        .saturating_mul(1u32.checked_shl(times.min(16)).unwrap_or(u32::MAX))
        .min(BACKOFF_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restarts_wait_ten_seconds_doubling_to_five_minutes() {
        let seconds: Vec<u64> = (0..9).map(|crashes| restart(crashes).as_secs()).collect();
        assert_eq!(seconds, [0, 0, 10, 20, 40, 80, 160, 300, 300]);
        assert_eq!(restart(u32::MAX), BACKOFF_MAX);
    }

    #[test]
    fn a_clock_that_was_set_back_ends_the_wait() {
        let wait = Duration::from_secs(10);
        let at = Time::from_secs(5000);
        assert_eq!(until(at, wait, Time::from_secs(5001)), Time::from_secs(5010));
        assert_eq!(until(at, wait, Time::from_secs(1400)), Time::from_secs(1400));
    }

    fn waits(work: &Work, engine: bool) -> Vec<u64> {
        let failure = |count| Failure {
            count,
            engine,
            ..Failure::default()
        };
        (0..5)
            .map(|count| retry(work, &failure(count)).as_secs())
            .collect()
    }

    #[test]
    fn an_engine_error_is_tried_every_few_seconds() {
        assert_eq!(waits(&Work::Start(String::new()), true), [1, 1, 2, 4, 5]);
        assert_eq!(waits(&Work::Holder, true), [1, 1, 2, 4, 5]);
    }

    #[test]
    fn image_failures_wait_at_once() {
        assert_eq!(waits(&Work::Image(String::new()), false), [1, 10, 20, 40, 80]);
    }
}
