//! A name server and its observed state.

use std::{
    io,
    net::SocketAddr,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use super::{Question, exchange};
use crate::wire::Relayed;

/// The time after which the next name server is queried as well.
const HEDGE_DELAY: Duration = Duration::from_secs(1);

/// The same for a server that has recently exceeded it. It is still queried first, as it may know names that others do not.
const HEDGE_DELAY_ONCE_SLOW: Duration = Duration::from_millis(200);

/// A name server outside the cluster.
pub(super) struct Server {
    pub(super) address: SocketAddr,
    slow: AtomicBool,
    /// The number of exchanges that have ended, with an answer or an error.
    exchanges: AtomicU64,
    silent: AtomicBool,
    probed: AtomicBool,
    circular: AtomicBool,
}

impl Server {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self {
            address,
            slow: AtomicBool::new(false),
            exchanges: AtomicU64::new(0),
            silent: AtomicBool::new(false),
            probed: AtomicBool::new(false),
            circular: AtomicBool::new(false),
        }
    }

    pub(super) async fn query(&self, question: &Question) -> io::Result<Relayed> {
        let answer = exchange::query(self.address, question, None).await;
        self.exchanges.fetch_add(1, Relaxed);
        self.silent.store(false, Relaxed);
        let answer = answer?;
        self.slow.store(false, Relaxed);
        Ok(answer)
    }

    pub(super) fn failover_delay(&self) -> Duration {
        if self.slow.load(Relaxed) {
            HEDGE_DELAY_ONCE_SLOW
        } else {
            HEDGE_DELAY
        }
    }

    pub(super) fn exchanges(&self) -> u64 {
        self.exchanges.load(Relaxed)
    }

    /// Marks it as silent after a query has timed out, unless it has answered another since [`Self::exchanges`] was `before`.
    pub(super) fn timed_out(&self, before: u64) {
        if self.exchanges() == before {
            self.silent.store(true, Relaxed);
        }
    }

    /// True from a timeout until its next answer.
    pub(super) fn is_silent(&self) -> bool {
        self.silent.load(Relaxed)
    }

    /// Marks it as slow.
    pub(super) fn set_slow(&self) {
        self.slow.store(true, Relaxed);
    }

    /// Returns true once, until [`Self::probe_again`]: the caller then has to send a probe.
    pub(super) fn take_probe(&self) -> bool {
        !self.probed.swap(true, Relaxed)
    }

    pub(super) fn probe_again(&self) {
        self.probed.store(false, Relaxed);
    }

    /// True if the server forwards queries to us.
    pub(super) fn circular(&self) -> bool {
        self.circular.load(Relaxed)
    }

    /// Marks it as circular; returns false if it was marked already.
    pub(super) fn set_circular(&self) -> bool {
        !self.circular.swap(true, Relaxed)
    }
}
