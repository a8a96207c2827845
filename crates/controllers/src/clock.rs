//! Stored times from a clock that was ahead. Nothing waits for them: after the clock is corrected, they may be years away.

use std::time::Duration;

use skep_api::Time;

/// The clocks of two machines may differ by this much, and a clock may be set back by as much, without any effect.
const SKEW_MAX: Duration = Duration::from_secs(600);

/// True if the time of a past event lies in the future.
pub(crate) fn is_ahead(time: Time, now: Time) -> bool {
    time.since(now) > SKEW_MAX
}

/// True during a pause that ends at `end`, and is never longer than `longest`.
pub(crate) fn is_pausing(end: Time, longest: Duration, now: Time) -> bool {
    now < end && !is_ahead(end, now.plus(longest))
}

#[cfg(test)]
mod tests {
    use skep_test_kit::at;

    use super::*;

    #[test]
    fn a_pause_that_cannot_have_begun_yet_is_over() {
        let pausing = |end| is_pausing(at(end), Duration::from_secs(60), at(100));
        assert_eq!([100, 101, 760, 761].map(pausing), [false, true, true, false]);
    }
}
