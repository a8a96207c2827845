//! [`StepDetector`]: notices that the wall clock was set, or that the machine has slept.
//!
//! A sleep runs on the monotonic clock, and its length was computed from the wall clock of that moment. So whoever waits for a
//! time of day sleeps for at most [`until`], and computes all its times again after a step.

use std::time::Duration;

use skep_api::Time;
use tokio::time::Instant;

/// The longest time for which a step goes unnoticed.
const SLEEP_MAX: Duration = Duration::from_secs(20);

/// A smaller step only shifts the timers by as much.
const STEP_MIN: Duration = Duration::from_secs(5);

/// Compares the wall clock with the monotonic one.
#[derive(Debug, Default)]
pub(crate) struct StepDetector {
    last: Option<(Time, Instant)>,
}

impl StepDetector {
    /// True if the wall clock has stepped, either way, since the last call.
    pub(crate) fn has_stepped(&mut self, wall: Time, instant: Instant) -> bool {
        self.last.replace((wall, instant)).is_some_and(|(before, then)| {
            let expected = before.plus(instant - then);
            wall.since(expected).max(expected.since(wall)) >= STEP_MIN
        })
    }
}

/// How long to sleep towards a time of the wall clock before reading that clock again.
pub(crate) fn until(at: Time, now: Time) -> Duration {
    at.since(now).min(SLEEP_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_is_noticed_once_in_either_direction() {
        let start = Instant::now();
        let mut detector = StepDetector::default();
        // The wall clock, the monotonic clock, and whether that is a step.
        for (wall, monotonic, expected) in [
            (1000, 0, false),
            (1020, 20, false),
            (1044, 40, false),
            (9000, 60, true),
            (9020, 80, false),
            (1100, 100, true),
            (1100, 120, true),
            (1120, 140, false),
        ] {
            let instant = start + Duration::from_secs(monotonic);
            assert_eq!(
                detector.has_stepped(Time::from_secs(wall), instant),
                expected,
                "at {monotonic} s"
            );
        }
    }
}
