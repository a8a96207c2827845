//! [`SteadyClock`]: for how long the wall clock has run without a step. Nothing is deleted on one reading of it.

use std::time::Duration;

use crate::Time;

/// A smaller step only shifts the timers by as much.
const STEP_MIN: Duration = Duration::from_secs(5);

/// A clock that has run for this long is believed, whatever it has skipped before.
const BELIEVED_AFTER: Duration = Duration::from_hours(1);

/// So much time may have passed unseen, as during a restart or an election.
const UNSEEN_MAX: Duration = Duration::from_mins(10);

/// Compares the wall clock with a monotonic one.
#[derive(Clone, Copy, Debug, Default)]
pub struct SteadyClock {
    last: Option<(Time, Duration)>,
    /// On the monotonic clock: the first reading, or the first after the last step.
    since: Duration,
}

/// A reading of the wall clock, and for how long it has been steady.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// The wall clock.
    pub now: Time,
    /// The time since its last step, or since it was first read.
    pub steady_for: Duration,
}

impl SteadyClock {
    /// Takes a reading of both clocks; true if the wall clock has stepped, either way, since the last one.
    pub fn has_stepped(&mut self, wall: Time, monotonic: Duration) -> bool {
        let has_stepped = self.last.replace((wall, monotonic)).map(|(before, then)| {
            let expected = before.plus(monotonic.saturating_sub(then));
            wall.since(expected).max(expected.since(wall)) >= STEP_MIN
        });
        if has_stepped != Some(false) {
            self.since = monotonic;
        }
        has_stepped == Some(true)
    }

    /// Takes a reading of both clocks.
    pub fn read(&mut self, wall: Time, monotonic: Duration) -> Reading {
        self.has_stepped(wall, monotonic);
        Reading {
            now: wall,
            steady_for: monotonic.saturating_sub(self.since),
        }
    }
}

impl Reading {
    /// A reading of a clock that is beyond doubt.
    pub fn believed(now: Time) -> Self {
        Self {
            now,
            steady_for: BELIEVED_AFTER,
        }
    }

    /// When something that expires at `deadline` may be deleted. If the clock has skipped that time, it has to prove steady first.
    pub fn expiry(self, deadline: Time) -> Time {
        if self.now.since(deadline) <= self.steady_for.saturating_add(UNSEEN_MAX) {
            return deadline;
        }
        self.now.plus(BELIEVED_AFTER.saturating_sub(self.steady_for))
    }

    /// True if something that expires at `deadline` may be deleted now.
    pub fn has_expired(self, deadline: Time) -> bool {
        self.expiry(deadline) <= self.now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400;

    #[test]
    fn a_step_is_noticed_once_in_either_direction() {
        let mut clock = SteadyClock::default();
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
            let has_stepped = clock.has_stepped(Time::from_secs(wall), Duration::from_secs(monotonic));
            assert_eq!(has_stepped, expected, "at {monotonic} s");
        }
    }

    #[test]
    fn a_deadline_that_the_clock_has_skipped_waits_an_hour_and_a_later_one_does_not() {
        let mut clock = SteadyClock::default();
        let mut expired = |wall, monotonic| {
            let reading = clock.read(Time::from_secs(wall), Duration::from_secs(monotonic));
            [DAY, 9 * DAY + 30].map(|deadline| reading.has_expired(Time::from_secs(deadline)))
        };
        assert_eq!(expired(0, 0), [false, false]);
        assert_eq!(expired(9 * DAY, 7200), [false, false]);
        assert_eq!(expired(9 * DAY + 30, 7230), [false, true]);
        assert_eq!(expired(9 * DAY + 3599, 10_799), [false, true]);
        assert_eq!(expired(9 * DAY + 3600, 10_800), [true, true]);
    }
}
