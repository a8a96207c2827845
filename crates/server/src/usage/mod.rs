//! Resource usage and evidence: takes the agents' reports, shares them with the other servers, and answers queries.
//!
//! Every server holds the whole window, so any of them answers locally, and a new leader has figures at once.

pub(crate) mod queries;
mod share;
mod sightings;

use std::sync::{Arc, RwLock, RwLockReadGuard};

use skep_observe_metrics::Window;
use skep_proto::{Evidence, SharedEvidence, UsageReport};
use skep_sys::RwLocked;

pub(crate) use self::{
    queries::{resource_metrics, usage_of},
    share::{share_usage, take_shared},
};
use crate::{clock::now, membership::Membership, replica::Replica};

/// The recent usage of all nodes and pods, in memory only.
pub(crate) struct Usage {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub sightings: sightings::Sightings,
    window: RwLock<Window>,
    unshared: share::Queue,
}

impl Usage {
    pub(crate) fn new(membership: &Arc<Membership>) -> Self {
        Self {
            replica: membership.replica.clone(),
            membership: membership.clone(),
            sightings: sightings::Sightings::default(),
            window: RwLock::default(),
            unshared: share::Queue::default(),
        }
    }

    /// Reports wait while the guard is held.
    pub(crate) fn window(&self) -> RwLockReadGuard<'_, Window> {
        self.window.read_locked()
    }
}

/// Takes the report of an agent that is connected to this server.
///
/// # Errors
/// The limit that the report exceeds.
pub(crate) fn take_report(usage: &Usage, node: &str, report: UsageReport) -> Result<(), String> {
    skep_observe_metrics::report::check(&report)?;
    if usage.replica.store.peers().borrow().len() > 1 {
        usage.unshared.push(node, report.clone());
    }
    record(usage, node, report);
    Ok(())
}

/// Takes the evidence of an agent that is connected to this server. News goes to the other servers at once, the rest with this
/// server's own evidence.
pub(crate) fn take_evidence(usage: &Usage, node: &str, evidence: Option<Evidence>) {
    let shared = SharedEvidence {
        name: node.to_owned(),
        evidence: evidence.map(skep_observe_evidence::bounded),
        ..SharedEvidence::default()
    };
    let is_news = usage.sightings.record(shared.clone(), now());
    share_evidence(usage, shared, is_news);
}

/// Queues evidence for the other servers. Unless it is `urgent`, it waits for the next message.
pub(crate) fn share_evidence(usage: &Usage, shared: SharedEvidence, urgent: bool) {
    if usage.replica.store.peers().borrow().len() > 1 {
        usage.unshared.push_evidence(shared, urgent);
    }
}

fn record(usage: &Usage, node: &str, report: UsageReport) {
    let state = usage.replica.view();
    let window = &usage.window;
    // Waiting for a reader must not hold up the other tasks of this thread.
    window
        .try_write()
        .unwrap_or_else(|_| crate::blocking::long(|| window.write_locked()))
        .record(&state, node, report, now());
}
