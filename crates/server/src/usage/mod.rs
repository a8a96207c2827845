//! Resource usage: takes the agents' reports, shares them with the other servers, and answers queries.

pub(crate) mod queries;
mod share;

use crate::{clock::now, core::Core};
use skep_proto::UsageReport;
use std::sync::PoisonError;

pub(crate) use self::queries::resource_metrics;
pub(crate) use self::queries::usage_of;
pub(crate) use self::share::Queue;
pub(crate) use self::share::share_usage;
pub(crate) use self::share::take_shared;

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
        .or_else(|_| crate::blocking::long(|| window.write()));
    guard
        .unwrap_or_else(PoisonError::into_inner)
        .record(&state, node, report, now());
}
