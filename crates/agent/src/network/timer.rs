//! Timers for the manager's polls and retries.

use std::time::Duration;

use skep_sys::Backoff;
use tokio::time::Instant;

/// The wait after the first failure; it doubles with each.
const WAIT_MIN: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The time of the next poll; never, if unset.
#[derive(Debug, Default)]
pub(super) struct Timer(Option<Instant>);

impl Timer {
    /// Rings after this long, unless it does so before.
    pub(super) fn set(&mut self, after: Duration) {
        let at = Instant::now() + after;
        self.0 = Some(self.0.map_or(at, |known| known.min(at)));
    }

    /// Waits until it rings, which it does once.
    pub(super) async fn expired(&mut self) {
        match self.0 {
            Some(at) => tokio::time::sleep_until(at).await,
            None => std::future::pending().await,
        }
        self.0 = None;
    }
}

/// When to try again after something failed.
#[derive(Debug)]
pub(super) struct Retry {
    pub(super) timer: Timer,
    backoff: Backoff,
}

impl Default for Retry {
    fn default() -> Self {
        Self {
            timer: Timer::default(),
            backoff: Backoff::new(WAIT_MIN, WAIT_MAX),
        }
    }
}

impl Retry {
    /// Ever later, up to half a minute.
    pub(super) fn failed(&mut self) {
        self.timer.set(self.backoff.next_delay());
    }

    /// All is well.
    pub(super) fn succeeded(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn retries_back_off() {
        let mut retry = Retry::default();
        let mut waits = Vec::new();
        for _ in 0..7 {
            retry.failed();
            let begin = Instant::now();
            retry.timer.expired().await;
            waits.push(begin.elapsed().as_secs());
        }
        assert_eq!(waits, [1, 2, 4, 8, 16, 30, 30]);
    }
}
