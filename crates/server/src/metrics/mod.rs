//! Resource usage: takes the agents' reports, shares them with the other servers, and answers clients and Prometheus.
//!
//! Every server holds the whole window, so any of them answers locally, and a new leader has figures at once.

mod own;
mod scrape;
mod summary;

use std::sync::{OnceLock, PoisonError, RwLock, RwLockReadGuard};

use skep_metrics::{Window, prometheus::Requests};

pub(crate) use self::scrape::serve;
pub(crate) use self::summary::summary;

/// What a server keeps of usage and requests, in memory only.
#[derive(Default)]
pub(crate) struct Metrics {
    pub requests: Requests,
    pub window: RwLock<Window>,
    pub unshared: crate::usage::Queue,
    scrapes: scrape::Slots,
    /// The start of the server, since the Unix epoch.
    start_seconds: OnceLock<f64>,
}

impl Metrics {
    /// Reports wait while the guard is held.
    pub(crate) fn window(&self) -> RwLockReadGuard<'_, Window> {
        self.window.read().unwrap_or_else(PoisonError::into_inner)
    }
}
