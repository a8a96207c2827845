//! Connections that policies refuse, reported as events: each once a minute, and not too many.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;

/// A recurring refusal is reported again after this long.
const REPEAT_AFTER: Duration = Duration::from_secs(60);

/// The most distinct refusals reported within that time; a port scan has thousands.
const TOLD_MAX: usize = 20;

/// The recently reported refusals.
#[derive(Debug, Default)]
pub(crate) struct Refusals(BTreeMap<String, Instant>);

impl Refusals {
    /// True if this refusal is to be reported.
    pub(crate) fn is_news(&mut self, words: &str) -> bool {
        self.0.retain(|_, told| told.elapsed() < REPEAT_AFTER);
        if self.0.len() >= TOLD_MAX || self.0.contains_key(words) {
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
    async fn the_same_is_told_once_a_minute_and_not_too_much_at_once() {
        let mut refusals = Refusals::default();
        assert!(refusals.is_news("a to b") && !refusals.is_news("a to b"));
        let told = (0..100).filter(|port| refusals.is_news(&format!("a to b:{port}")));
        assert_eq!(told.count(), TOLD_MAX - 1);
        tokio::time::sleep(REPEAT_AFTER).await;
        assert!(refusals.is_news("a to b"));
    }
}
