//! [`Memory`]: the state of an application that a server keeps between reconciles.

use std::time::{Duration, Instant};

use skep_api::SourceStatus;

use crate::sync_condition::Reason;

/// The first pause after a failure; it doubles up to the source's interval.
const RETRY_MIN: Duration = Duration::from_secs(5);

/// A site reports a revision as failed once it could not be applied this often in a row.
const ATTEMPTS_BEFORE_REPORT: usize = 3;

/// An application's state between reconciles. Losing it costs one more poll and comparison.
#[derive(Debug, Default)]
pub struct Memory {
    /// True while nobody has changed an object since the last comparison.
    pub(crate) is_compared: bool,
    pub(crate) compared_at: Option<Instant>,
    /// The last value of the annotation that asks for a poll.
    pub(crate) check: Option<String>,
    pub(crate) polled_at: Option<Instant>,
    pub(crate) fetched: Option<Fetched>,
    /// True from the stop of a pull until the next one.
    pub(crate) has_superseded: bool,
    pub(crate) unapplied: Option<Unapplied>,
    backoff: Option<Backoff>,
}

/// A revision that waits for the window or for a wave.
#[derive(Clone, Debug)]
pub(crate) struct Fetched {
    pub revision: String,
    pub settings: String,
    /// False if it is only known from the status: another server may have its files.
    pub is_on_disk: bool,
}

/// A revision that is fetched, and that the last attempts could not apply.
#[derive(Debug)]
pub(crate) struct Unapplied {
    pub revision: String,
    pub cause: String,
    pub attempts: usize,
}

/// As the `Backoff` of `skep-sys`, on which a pure crate cannot depend.
#[derive(Debug)]
struct Backoff {
    next: Duration,
    max: Duration,
}

impl Memory {
    /// Records that somebody has changed an object of the application.
    pub fn invalidate_comparison(&mut self) {
        self.is_compared = false;
    }

    /// Takes over the fetched revision of a server that has restarted, or has led before.
    pub(crate) fn recall(&mut self, status: &SourceStatus) {
        if self.polled_at.is_none() && !status.fetched.is_empty() {
            self.fetched = Some(Fetched {
                revision: status.fetched.clone(),
                settings: status.fetched_settings.clone(),
                is_on_disk: false,
            });
        }
    }

    /// A revision that keeps failing, and why, for a site's report.
    pub fn failing(&self) -> Option<(String, String)> {
        let unapplied = self.unapplied.as_ref()?;
        (unapplied.attempts >= ATTEMPTS_BEFORE_REPORT)
            .then(|| (unapplied.revision.clone(), unapplied.cause.clone()))
    }

    /// The age up to which an earlier poll is reused.
    pub(crate) fn poll_age_max(&self, interval: Duration) -> Duration {
        match self.backoff {
            Some(_) => RETRY_MIN.min(interval) / 2,
            None => interval / 2,
        }
    }

    /// Records the end of a reconcile, and returns the pause before the next one.
    pub(crate) fn next_pause(&mut self, reason: Reason, interval: Duration, now: Instant) -> Duration {
        if self.has_superseded && reason == Reason::Progressing {
            return Duration::ZERO;
        }
        if !reason.is_retried() {
            self.backoff = None;
            // The applications of one source are then reconciled together, and share one poll.
            return interval.saturating_sub(now.saturating_duration_since(self.polled_at.unwrap_or(now)));
        }
        let backoff = self.backoff.get_or_insert(Backoff {
            next: RETRY_MIN,
            max: interval.max(RETRY_MIN),
        });
        let delay = backoff.next.min(backoff.max);
        backoff.next = delay.saturating_mul(2);
        delay.min(interval)
    }
}
