//! [`Retries`]: a limited number of attempts, with exponential back-off.

use std::time::Duration;

use skep_sys::Backoff;

const TRIES_MAX: u32 = 12;

/// Delays that double from 100 ms to 5 s; twelve of them, 45 s in total.
#[derive(Debug)]
pub(crate) struct Retries {
    tries: u32,
    backoff: Backoff,
}

impl Retries {
    pub(crate) const FRESH: Self = Self {
        tries: 0,
        backoff: Backoff::new(Duration::from_millis(100), Duration::from_secs(5)),
    };

    /// Waits before the next attempt; returns false at once if none is left.
    pub(crate) async fn wait(&mut self) -> bool {
        if self.tries == TRIES_MAX {
            return false;
        }
        self.tries += 1;
        tokio::time::sleep(self.backoff.next_delay()).await;
        true
    }

    /// Starts over, after a success.
    pub(crate) fn reset(&mut self) {
        *self = Self::FRESH;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn tries_end() {
        let mut retries = Retries::FRESH;
        let start = tokio::time::Instant::now();
        let mut tries = 0;
        while retries.wait().await {
            tries += 1;
        }
        assert_eq!(tries, TRIES_MAX);
        assert!(start.elapsed() < Duration::from_secs(60));
        retries.reset();
        assert!(retries.wait().await);
    }
}
