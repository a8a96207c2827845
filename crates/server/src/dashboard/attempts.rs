//! [`Attempts`]: limits the rate of failed sign-ins, in constant memory.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    net::IpAddr,
    sync::Mutex,
    time::Duration,
};

use skep_sys::Locked;
use tokio::time::Instant;

/// Keys share this many token buckets by a keyed hash, so that no flood of names resets a limit.
const BUCKETS: u64 = 16_384;

const OF_USER_AT_ADDRESS: Limit = Limit {
    burst: 5,
    interval: Duration::from_secs(60),
};
/// More than one address gets, which therefore cannot lock the user out.
const OF_USER: Limit = Limit {
    burst: 20,
    interval: Duration::from_secs(20),
};
const OF_ADDRESS: Limit = Limit {
    burst: 30,
    interval: Duration::from_secs(5),
};

#[derive(Default)]
pub(crate) struct Attempts {
    hasher: RandomState,
    /// When each bucket is full again.
    full_at: Mutex<HashMap<Bucket, Instant>>,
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
}
