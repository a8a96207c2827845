//! [`Line`]: when to send to one receiver.

use std::time::Duration;

use super::{Channel, Notice};
use crate::Finding;

/// Between heartbeats, and between repetitions for Alertmanager.
const REPEAT_EVERY: Duration = Duration::from_mins(1);

/// After a server's start, its parts count as working until their first deadlines, which have passed by then.
const PROVEN_AFTER: Duration = Duration::from_mins(1);

/// Between attempts, once the receiver counts as failing.
const RETRY_EVERY: Duration = Duration::from_secs(30);

/// A receiver is failing after this many attempts in a row.
const FAILURES_MAX: u32 = 3;

/// The attempts to reach one receiver. Times are the server's uptime.
#[derive(Debug, Default)]
pub struct Line {
    attempted: Option<Duration>,
    failures: u32,
    why: String,
}

impl Line {
    /// True if the notice is to be sent now. A heartbeat needs a verdict that is OK, except for the failures of heartbeats like
    /// itself: two of them would otherwise keep each other silent for ever.
    pub fn is_due(
        &self,
        channel: Channel,
        notice: &Notice,
        findings: &[Finding],
        heartbeats: &[&str],
        uptime: Duration,
    ) -> bool {
        let has_waited = |pause| {
            self.attempted
                .is_none_or(|attempted| uptime.saturating_sub(attempted) >= pause)
        };
        if self.failures >= FAILURES_MAX && !has_waited(RETRY_EVERY) {
            return false;
        }
        let is_repeated = self.failures > 0 || has_waited(REPEAT_EVERY);
        let is_excused = |finding: &Finding| {
            finding.silenced_until.is_some()
                || finding.receiver().is_some_and(|name| heartbeats.contains(&name))
        };
        match channel {
            Channel::Heartbeat => uptime >= PROVEN_AFTER && is_repeated && findings.iter().all(is_excused),
            Channel::Alertmanager => {
                notice.has_news() || (is_repeated && (self.failures > 0 || !notice.lasting.is_empty()))
            }
            Channel::Webhook | Channel::Ntfy | Channel::Email => notice.has_news(),
        }
    }

    /// Records an attempt's result.
    pub fn attempted(&mut self, result: Result<(), String>, uptime: Duration) {
        self.attempted = Some(uptime);
        self.failures = if result.is_ok() {
            0
        } else {
            self.failures.saturating_add(1)
        };
        self.why = result.err().unwrap_or_default();
    }

    /// Why the receiver counts as failing.
    pub fn failure(&self) -> Option<&str> {
        (self.failures >= FAILURES_MAX).then_some(&self.why)
    }
}
