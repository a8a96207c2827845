//! Resource usage: takes the agents' reports, shares them with the other servers, and answers clients and Prometheus.
//!
//! Every server holds the whole window, so any of them answers locally, and a new leader has figures at once.

mod own;
mod queries;
mod scrape;
mod service;
mod share;
mod summary;

use std::sync::{OnceLock, PoisonError, RwLock, RwLockReadGuard};

use skep_metrics::{Window, prometheus::Requests};
use skep_proto::UsageReport;

pub(crate) use self::{
    queries::{resource_metrics, usage_of},
    scrape::serve,
    service::{MetricsService, read_usage},
    share::{share_usage, take_shared},
};
use crate::{clock::now, core::Core};

/// What a server keeps of usage and requests, in memory only.
#[derive(Default)]
pub(crate) struct Metrics {
    pub requests: Requests,
    window: RwLock<Window>,
    unshared: share::Queue,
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

/// Takes the report of an agent that is connected to this server.
///
/// # Errors
/// The limit that the report exceeds.
pub(crate) fn take_report(core: &Core, node: &str, report: UsageReport) -> Result<(), String> {
    skep_metrics::report::check(&report)?;
    if core.store.peers().borrow().len() > 1 {
        core.metrics.unshared.push(node, report.clone());
    }
    record(core, node, report);
    Ok(())
}

fn record(core: &Core, node: &str, report: UsageReport) {
    let (state, window) = (core.view(), &core.metrics.window);
    // Waiting for a reader must not hold up the other tasks of this thread.
    let guard = window
        .try_write()
        .or_else(|_| crate::long::long(|| window.write()));
    guard
        .unwrap_or_else(PoisonError::into_inner)
        .record(&state, node, report, now());
}
