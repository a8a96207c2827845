//! Lifetimes of certificates and tokens.

use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// Default for certificates of users.
pub(super) const USER_LIFETIME: Duration = days(365);

/// Default for join tokens.
pub(super) const TOKEN_LIFETIME: Duration = DAY;

/// The longest lifetime of a join token.
pub(super) const TOKEN_LIFETIME_MAX: Duration = days(365);

/// Default number of days after the expiry of its certificate in which a machine may still renew it; the CA's Secret can
/// override it.
pub(super) const REJOIN_DAYS: u64 = 365;

pub(super) const fn days(count: u64) -> Duration {
    Duration::from_secs(DAY.as_secs() * count)
}
