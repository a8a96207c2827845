//! Limits unauthenticated connections: in total, for each address, and in time. A new connection displaces the oldest, so
//! that idle ones cannot lock others out.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use skep_sys::Locked;
use tokio_util::sync::CancellationToken;

use crate::shares::network;

/// Limits on the number and duration of unauthenticated connections.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub in_all: usize,
    pub of_each_address: usize,
    pub stay: Duration,
}

impl Limits {
    /// Reduces the limits to the available file descriptors.
    pub(super) fn within(self, fit: usize) -> Self {
        Self {
            in_all: self.in_all.min(fit).max(1),
            ..self
        }
    }
}

/// The unauthenticated connections of a listener.
#[derive(Clone, Debug)]
pub(super) struct AnonymousConnections {
    limits: Limits,
    list: Arc<Mutex<List>>,
}

#[derive(Debug, Default)]
struct List {
    next: u64,
    /// By number: the oldest first.
    all: BTreeMap<u64, (IpAddr, CancellationToken)>,
    by_address: HashMap<IpAddr, BTreeSet<u64>>,
}

/// An unauthenticated connection; unregistered when dropped.
#[derive(Debug)]
pub(super) struct AnonymousConnection {
    connections: AnonymousConnections,
    number: u64,
    evicted: CancellationToken,
}

impl AnonymousConnections {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            limits,
            list: Arc::default(),
        }
    }

    /// Registers a connection from this address. If there are too many, the oldest is closed.
    pub(super) fn enter(&self, address: IpAddr) -> AnonymousConnection {
        let address = network(address);
        let evicted = CancellationToken::new();
        let mut list = self.list();
        let of_address = list.by_address.get(&address);
        let crowd = of_address.filter(|crowd| crowd.len() >= self.limits.of_each_address);
        let oldest = crowd.and_then(BTreeSet::first).copied();
        let is_full = list.all.len() >= self.limits.in_all;
        let oldest = oldest.or_else(|| list.all.keys().next().copied().filter(|_| is_full));
        if let Some((_, evicted)) = oldest.and_then(|number| list.remove(number)) {
            evicted.cancel();
        }
        let number = list.next;
        list.next += 1;
        list.all.insert(number, (address, evicted.clone()));
        list.by_address.entry(address).or_default().insert(number);
        drop(list);
        AnonymousConnection {
            connections: self.clone(),
            number,
            evicted,
        }
    }

    fn list(&self) -> MutexGuard<'_, List> {
        self.list.locked()
    }
}

impl List {
    fn remove(&mut self, number: u64) -> Option<(IpAddr, CancellationToken)> {
        let removed = self.all.remove(&number)?;
        if let Some(of_address) = self.by_address.get_mut(&removed.0) {
            of_address.remove(&number);
            if of_address.is_empty() {
                self.by_address.remove(&removed.0);
            }
        }
        Some(removed)
    }
}

impl AnonymousConnection {
    /// Waits until the connection has to be closed: its time is up, or a newer one displaces it.
    pub(super) async fn evicted(&self) {
        let stay = tokio::time::sleep(self.connections.limits.stay);
        tokio::select! {
            () = self.evicted.cancelled() => {}
            () = stay => {}
        }
    }
}

impl Drop for AnonymousConnection {
    fn drop(&mut self) {
        self.connections.list().remove(self.number);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn connections() -> AnonymousConnections {
        AnonymousConnections::new(Limits {
            in_all: 3,
            of_each_address: 2,
            stay: Duration::from_secs(10),
        })
    }

    fn has_to_leave(unauthenticated: &AnonymousConnection) -> bool {
        unauthenticated.evicted().now_or_never().is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn the_oldest_of_a_crowded_address_makes_room_for_its_next() {
        let connections = connections();
        let [a, b, c] =
            ["10.0.0.1", "10.0.0.2", "10.0.0.2"].map(|address| connections.enter(address.parse().unwrap()));
        let _next = connections.enter("10.0.0.2".parse().unwrap());
        assert_eq!([&a, &b, &c].map(has_to_leave), [false, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn where_all_is_full_the_oldest_makes_room() {
        let connections = connections();
        let enter = |address: &str| connections.enter(address.parse().unwrap());
        let [a, b, c] = ["fd00::1", "10.0.0.2", "10.0.0.3"].map(enter);
        drop(c);
        let _d = enter("10.0.0.4");
        assert!(!has_to_leave(&a), "there was room");
        let _e = enter("10.0.0.5");
        assert!(has_to_leave(&a) && !has_to_leave(&b));
    }

    #[tokio::test(start_paused = true)]
    async fn an_anonymous_connection_closes_in_time_and_nothing_of_it_is_kept() {
        let connections = connections();
        let unauthenticated = connections.enter("fd00::1".parse().unwrap());
        let began = tokio::time::Instant::now();
        unauthenticated.evicted().await;
        assert_eq!(began.elapsed(), Duration::from_secs(10));
        drop(unauthenticated);
        assert!(connections.list().all.is_empty() && connections.list().by_address.is_empty());
    }
}
