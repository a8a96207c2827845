//! [`StepDetector`]: notices that the wall clock was set, or that the machine has slept.
//!
//! A sleep runs on the monotonic clock, and its length was computed from the wall clock of that moment. So whoever waits for a
//! time of day sleeps for at most [`until`], and computes all its times again after a step.

use std::time::Duration;

use skep_api::{
    Time,
    steady_clock::{Reading, SteadyClock},
};
use tokio::time::Instant;

/// The longest time for which a step goes unnoticed.
const SLEEP_MAX: Duration = Duration::from_secs(20);

/// Compares the wall clock with the monotonic one.
#[derive(Debug, Default)]
pub(crate) struct StepDetector {
    first: Option<Instant>,
    clock: SteadyClock,
}

impl StepDetector {
    /// True if the wall clock has stepped, either way, since the last call.
    pub(crate) fn has_stepped(&mut self, wall: Time, instant: Instant) -> bool {
        let first = *self.first.get_or_insert(instant);
        self.clock.has_stepped(wall, instant - first)
    }

    /// The wall clock, with the time since its last step.
    pub(crate) fn read(&mut self, wall: Time) -> Reading {
        let first = *self.first.get_or_insert_with(Instant::now);
        self.clock.read(wall, first.elapsed())
    }
}

/// How long to sleep towards a time of the wall clock before reading that clock again.
pub(crate) fn until(at: Time, now: Time) -> Duration {
    at.since(now).min(SLEEP_MAX)
}
