//! The validity period of a certificate.

use std::time::Duration;

use skep_api::Time;

/// Certificates are backdated by this much, as clocks differ.
const CLOCKS_DIFFER: Duration = Duration::from_secs(3600);

/// Validity period of a certificate, in whole seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The first instant.
    pub not_before: Time,
    /// The last instant.
    pub not_after: Time,
}

impl Validity {
    /// From now (minus an hour, as clocks differ) until `lifetime` later.
    pub fn from(now: Time, lifetime: Duration) -> Self {
        let before =
            Time::from_millis(now.as_millis() - i64::try_from(CLOCKS_DIFFER.as_millis()).unwrap_or(0));
        Self {
            not_before: before.whole_secs(),
            not_after: now.plus(lifetime).whole_secs(),
        }
    }

    /// The `now` of [`Validity::from`]. For a parsed certificate, see [`Certificate::issued`](crate::Certificate::issued).
    pub fn issued(&self) -> Time {
        self.not_before.plus(CLOCKS_DIFFER)
    }

    /// True if the certificate is valid at this time.
    pub fn holds_at(&self, now: Time) -> bool {
        self.not_before <= now && now <= self.not_after
    }
}
