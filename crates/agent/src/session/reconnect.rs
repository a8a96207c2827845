//! How soon another server is dialled: at once while there are some that were not tried, then ever later.

use std::time::Duration;

use skep_sys::Backoff;

const WAIT_MIN: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(10);

/// A session that stood for less does not count as one that went well.
const STABLE_AFTER: Duration = Duration::from_secs(1);

/// After a session that was too short.
const WAIT_SHORT: Duration = Duration::from_secs(1);

/// Failures between two that are logged, once all servers have failed: some ten minutes.
const LOG_EVERY: usize = 80;

/// How soon another server is dialled.
#[derive(Debug)]
pub(super) struct Reconnect {
    backoff: Backoff,
    failures: usize,
    targets: usize,
}

impl Default for Reconnect {
    fn default() -> Self {
        Self {
            backoff: Backoff::new(WAIT_MIN, WAIT_MAX),
            failures: 0,
            targets: 1,
        }
    }
}

impl Reconnect {
    /// A session has stood for so long; `None` where there was none.
    pub(super) fn ended(&mut self, duration: Option<Duration>) {
        match duration {
            Some(duration) if duration >= STABLE_AFTER => *self = Self::default(),
            // The server may end each session at once.
            Some(_) => self.backoff.lower_to(WAIT_SHORT),
            None => {}
        }
    }

    /// One of so many servers did not do: how long to wait before the next one is dialled.
    pub(super) fn failed(&mut self, targets: usize) -> Duration {
        self.targets = targets.max(1);
        self.failures = self.failures.saturating_add(1);
        if self.failures.is_multiple_of(self.targets) {
            self.backoff.next_delay();
        }
        if self.failures < self.targets {
            WAIT_MIN
        } else {
            self.backoff.peek()
        }
    }

    /// True if nothing else has failed since the start, or since a session that went well.
    pub(super) fn is_first_failure(&self) -> bool {
        self.failures == 1
    }

    /// True if the last failure has completed a round of all servers.
    pub(super) fn has_tried_all(&self) -> bool {
        self.failures.is_multiple_of(self.targets)
    }

    /// True for the first failure of each server, and now and then after that: a node may be cut off for weeks.
    pub(super) fn should_log(&self) -> bool {
        self.failures <= self.targets || self.failures.is_multiple_of(LOG_EVERY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waits(reconnect: &mut Reconnect, targets: usize, count: usize) -> Vec<u128> {
        (0..count)
            .map(|_| reconnect.failed(targets).as_millis())
            .collect()
    }

    #[test]
    fn each_server_is_tried_before_the_wait_grows() {
        let mut reconnect = Reconnect::default();
        assert_eq!(waits(&mut reconnect, 3, 7), [50, 50, 100, 100, 100, 200, 200]);
        assert_eq!(waits(&mut reconnect, 3, 60).last(), Some(&10_000));
    }

    #[test]
    fn after_a_session_that_went_well_the_next_server_is_dialled_at_once() {
        let mut reconnect = Reconnect::default();
        waits(&mut reconnect, 3, 60);
        reconnect.ended(Some(Duration::from_secs(5)));
        assert_eq!(waits(&mut reconnect, 3, 2), [50, 50]);
    }

    #[test]
    fn a_server_that_ends_every_session_is_not_dialled_in_a_frenzy() {
        let mut reconnect = Reconnect::default();
        let mut last = 0;
        for _ in 0..20 {
            reconnect.ended(Some(Duration::ZERO));
            last = reconnect.failed(1).as_millis();
        }
        assert!(last >= 1000, "{last} ms");
    }

    #[test]
    fn a_long_absence_is_reported_once_a_server_and_then_rarely() {
        let mut reconnect = Reconnect::default();
        let logged = (0..1000).filter(|_| {
            reconnect.failed(3);
            reconnect.should_log()
        });
        assert_eq!(logged.count(), 3 + 1000 / LOG_EVERY);
    }
}
