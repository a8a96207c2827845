//! [`Observation`]: since when the autoscaler has watched the cluster without a gap.

use std::time::Duration;

use skep_api::Time;

/// A longer time between two passes is a gap: the server was stopped or suspended, or its clock was set.
const PAUSE_MAX: Duration = Duration::from_secs(15);

/// Kept in the leader's memory, so a new leader starts from zero.
#[derive(Clone, Copy, Debug, Default)]
pub struct Observation {
    since: Time,
    paused_at: Option<Time>,
}

impl Observation {
    /// Begins a pass; returns the end of the last gap.
    pub fn resume(&mut self, now: Time) -> Time {
        if self
            .paused_at
            .is_none_or(|at| now < at || now.since(at) > PAUSE_MAX)
        {
            self.since = now;
        }
        self.since
    }

    /// Ends a pass.
    pub fn pause(&mut self, now: Time) {
        self.paused_at = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::at;

    use super::*;

    #[test]
    fn a_long_pause_or_a_step_of_the_clock_starts_the_observation_again() {
        let mut observation = Observation::default();
        let since = [100, 101, 110, 500, 501, 200].map(|now| {
            let since = observation.resume(at(now));
            observation.pause(at(now));
            since
        });
        assert_eq!(since, [100, 100, 100, 500, 500, 200].map(at));
    }
}
