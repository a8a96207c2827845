//! [`Backoff`]: exponential delays between retries.

use std::time::Duration;

/// Delays that double from a first one up to a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    next: Duration,
}

impl Backoff {
    /// Delays from `first` to `max`.
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self {
            first,
            max,
            next: first,
        }
    }

    /// Records a failure, and returns the delay before the next attempt.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.peek();
        self.next = delay.saturating_mul(2);
        delay
    }

    /// As [`Backoff::next_delay`], shortened by up to half at random: for clients that a common cause fails together.
    pub fn next_jittered(&mut self) -> Duration {
        self.next_delay().mul_f64(rand::random_range(0.5..=1.0))
    }

    /// The delay that the next failure gets.
    pub fn peek(&self) -> Duration {
        self.next.min(self.max)
    }

    /// Lowers the next delay to at most `delay`; doubling continues from there.
    pub fn lower_to(&mut self, delay: Duration) {
        self.next = self.next.min(delay);
    }

    /// Starts over, after a success.
    pub fn reset(&mut self) {
        self.next = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECONDS: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));

    fn delays(backoff: &mut Backoff, count: usize) -> Vec<u64> {
        (0..count).map(|_| backoff.next_delay().as_secs()).collect()
    }

    #[test]
    fn delays_double_up_to_the_limit_and_start_over() {
        let mut backoff = SECONDS;
        assert_eq!(delays(&mut backoff, 5), [1, 2, 4, 5, 5]);
        backoff.lower_to(Duration::from_secs(2));
        assert_eq!(delays(&mut backoff, 2), [2, 4]);
        backoff.reset();
        assert_eq!(delays(&mut backoff, 2), [1, 2]);
    }

    #[test]
    fn jitter_spreads_delays_below_the_limit() {
        let mut backoff = SECONDS;
        let delays: Vec<_> = (0..100).map(|_| backoff.next_jittered()).skip(3).collect();
        let range = Duration::from_millis(2500)..=Duration::from_secs(5);
        assert!(delays.iter().all(|delay| range.contains(delay)), "{delays:?}");
        assert!(delays.iter().any(|delay| *delay != delays[0]));
    }
}
