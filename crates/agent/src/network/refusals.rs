//! Connections that policies refuse, reported as events: each once a minute, and not too many.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;

/// A recurring refusal is reported again after this long.
const REPEAT_AFTER: Duration = Duration::from_secs(60);

/// The most distinct refusals reported within that time; a port scan has thousands.
const REPORTED_MAX: usize = 20;

/// The recently reported refusals.
#[derive(Debug, Default)]
pub(crate) struct Refusals(BTreeMap<String, Instant>);

impl Refusals {
    /// True if this refusal is to be reported.
    pub(crate) fn should_report(&mut self, words: &str) -> bool {
        self.0
            .retain(|_, reported_at| reported_at.elapsed() < REPEAT_AFTER);
        if self.0.len() >= REPORTED_MAX || self.0.contains_key(words) {
            return false;
        }
        self.0.insert(words.to_owned(), Instant::now());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_same_is_reported_once_a_minute_and_not_too_much_at_once() {
        let mut refusals = Refusals::default();
        assert!(refusals.should_report("a to b") && !refusals.should_report("a to b"));
        let reported = (0..100).filter(|port| refusals.should_report(&format!("a to b:{port}")));
        assert_eq!(reported.count(), REPORTED_MAX - 1);
        tokio::time::sleep(REPEAT_AFTER).await;
        assert!(refusals.should_report("a to b"));
    }
}
