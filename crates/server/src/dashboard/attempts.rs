//! [`Attempts`]: limits the rate of failed sign-ins, in constant memory. A client that has signed in before has an allowance
//! of its own, which strangers cannot use up.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    net::IpAddr,
    sync::Mutex,
    time::Duration,
};

use skep_sys::Locked;
use tokio::{
    sync::MutexGuard,
    time::{Instant, timeout},
};

/// Keys share this many token buckets by a keyed hash, so that no flood of names resets a limit.
const BUCKETS: u64 = 16_384;

const OF_USER_AT_ADDRESS: Limit = Limit {
    burst: 5,
    interval: Duration::from_secs(60),
};
/// More than one address gets, which therefore cannot lock the user out of new clients.
const OF_USER: Limit = Limit {
    burst: 20,
    interval: Duration::from_secs(20),
};
const OF_ADDRESS: Limit = Limit {
    burst: 30,
    interval: Duration::from_secs(5),
};

/// How long a stranger waits for those before it.
const TURN_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Attempts {
    hasher: RandomState,
    /// When each bucket is full again.
    full_at: Mutex<HashMap<Bucket, Instant>>,
    /// One stranger at a time waits for a password's hash, so that a known client waits for at most one of them.
    turn: tokio::sync::Mutex<()>,
}

/// How a client shows that it has signed in as a user before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Known<'a> {
    Browser(&'a str),
    Network(IpAddr),
}

/// An attempt, which counts as failed until it is refunded.
pub(super) struct Charge(Vec<Bucket>);

type Bucket = (Limit, u64);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Limit {
    burst: u32,
    interval: Duration,
}

impl Attempts {
    /// Counts an attempt, or returns how long the client has to wait.
    pub(super) fn charge(&self, network: Option<IpAddr>, user: Option<&str>) -> Result<Charge, Duration> {
        let mut buckets = vec![(OF_ADDRESS, self.hasher.hash_one(network) % BUCKETS)];
        if let Some(user) = user {
            buckets.push((OF_USER, self.hasher.hash_one(user) % BUCKETS));
            buckets.push((
                OF_USER_AT_ADDRESS,
                self.hasher.hash_one((user, network)) % BUCKETS,
            ));
        }
        self.take(buckets)
    }

    /// As [`Attempts::charge`]. These buckets lie behind those of strangers.
    pub(super) fn charge_known(&self, client: Known<'_>, user: &str) -> Result<Charge, Duration> {
        let bucket = BUCKETS + self.hasher.hash_one((user, client)) % BUCKETS;
        self.take(vec![(OF_USER_AT_ADDRESS, bucket)])
    }

    /// `None` if too many other strangers wait.
    pub(super) async fn turn_of_stranger(&self) -> Option<MutexGuard<'_, ()>> {
        timeout(TURN_TIMEOUT, self.turn.lock()).await.ok()
    }

    fn take(&self, buckets: Vec<Bucket>) -> Result<Charge, Duration> {
        let now = Instant::now();
        let mut full_at = self.full_at.locked();
        let waits = buckets.iter().filter_map(|bucket @ (limit, _)| {
            let debt = full_at.get(bucket)?.saturating_duration_since(now);
            debt.checked_sub(limit.interval * (limit.burst - 1))
        });
        if let Some(wait) = waits.max().filter(|wait| !wait.is_zero()) {
            return Err(wait);
        }
        for bucket @ (limit, _) in &buckets {
            let time = full_at.entry(*bucket).or_insert(now);
            *time = now.max(*time) + limit.interval;
        }
        Ok(Charge(buckets))
    }

    pub(super) fn refund(&self, charge: Charge) {
        let mut full_at = self.full_at.locked();
        for bucket @ (limit, _) in charge.0 {
            full_at.entry(bucket).and_modify(|time| *time -= limit.interval);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(number: u8) -> Option<IpAddr> {
        Some([192, 0, 2, number].into())
    }

    #[tokio::test(start_paused = true)]
    async fn failures_slow_down_and_successes_do_not() {
        let attempts = Attempts::default();
        let attempt = || attempts.charge(address(1), Some("ann"));
        (0..100).for_each(|_| attempts.refund(attempt().unwrap()));
        assert_eq!((0..100).filter(|_| attempt().is_ok()).count(), 5);
        assert_eq!(attempt().err(), Some(Duration::from_secs(60)));
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!((0..100).filter(|_| attempt().is_ok()).count(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn neither_many_addresses_nor_many_names_get_around_the_limit() {
        let attempts = Attempts::default();
        let spread = (0..100).filter(|number| attempts.charge(address(*number), Some("ann")).is_ok());
        assert_eq!(spread.count(), 20);
        let attempts = Attempts::default();
        let names = (0..100).filter(|name: &u8| attempts.charge(address(1), Some(&name.to_string())).is_ok());
        assert_eq!(names.count(), 30);
    }

    #[tokio::test(start_paused = true)]
    async fn a_known_client_has_its_own_five_attempts_whatever_strangers_do() {
        let attempts = Attempts::default();
        for number in (0..30).cycle().take(300) {
            attempts.charge(address(number), Some("ann")).ok();
        }
        assert!(attempts.charge(address(99), Some("ann")).is_err());
        let own = (0..100).filter(|_| attempts.charge_known(Known::Browser("phone"), "ann").is_ok());
        assert_eq!(own.count(), 5);
    }
}
