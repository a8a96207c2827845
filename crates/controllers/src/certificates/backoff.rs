//! Exponential backoff after a failed issuance.

use std::time::Duration;

use skep_api::{CertificateStatus, Time};

/// The pause after the first failure. It doubles with each further one: Let's Encrypt takes five failures an hour.
const PAUSE: Duration = Duration::from_secs(5 * 60);

const PAUSE_MAX: Duration = Duration::from_secs(12 * 3600);

/// When issuing is tried again after a failure.
pub fn next_try(status: &CertificateStatus) -> Option<Time> {
    let failures = u32::try_from(status.failed_issuance_attempts?)
        .ok()?
        .checked_sub(1)?;
    let pause = PAUSE
        .saturating_mul(2_u32.saturating_pow(failures))
        .min(PAUSE_MAX);
    Some(status.last_failure_time?.plus(pause))
}
