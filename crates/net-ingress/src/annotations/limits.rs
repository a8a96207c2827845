//! Rate limits for each client (generic cell rate algorithm).

use std::{
    collections::HashMap,
    net::IpAddr,
    sync::Mutex,
    time::{Duration, Instant},
};

use skep_sys::Locked;

/// The maximum number of tracked clients (5 MiB); further clients are not limited.
const CLIENTS_MAX: usize = 65_536;

/// A rate limit and its usage by client.
#[derive(Debug)]
pub(crate) struct Limiter {
    interval: Duration,
    burst: Duration,
    /// The theoretical arrival time of each client's next request.
    clients: Mutex<HashMap<IpAddr, Instant>>,
}

impl Limiter {
    /// One request for each interval, with a burst.
    pub(super) fn new(interval: Duration, burst: u32) -> Self {
        Self {
            interval,
            burst: interval.saturating_mul(burst),
            clients: Mutex::default(),
        }
    }

    /// Counts a request, and returns true if it is within the limit.
    pub(crate) fn admits(&self, client: IpAddr, now: Instant) -> bool {
        let mut clients = self.clients.locked();
        let free = clients.get(&client).map_or(now, |free| now.max(*free));
        if free - now > self.burst {
            return false;
        }
        if clients.len() >= CLIENTS_MAX && !clients.contains_key(&client) {
            clients.retain(|_, free| *free > now);
            if clients.len() >= CLIENTS_MAX {
                return true;
            }
        }
        clients.insert(client, free + self.interval);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_gets_its_burst_and_then_its_rate() {
        let limiter = Limiter::new(Duration::from_millis(100), 5);
        let client = [10, 0, 0, 1].into();
        let other = [10, 0, 0, 2].into();
        let start = Instant::now();
        let admitted = |client, now| (0..20).filter(|_| limiter.admits(client, now)).count();
        assert_eq!(admitted(client, start), 6);
        assert_eq!(admitted(client, start + Duration::from_millis(300)), 3);
        assert_eq!(admitted(other, start), 6);
        assert_eq!(admitted(client, start + Duration::from_secs(60)), 6);
    }
}
