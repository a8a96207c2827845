//! The leader's loop: runs controllers and scheduler for what has changed, and writes their changes in one entry.

mod entry;
mod incident;
mod journal;
mod pod_admission;
mod term;
mod watchdog;

use std::sync::Arc;

use skep_controllers::incidents::Cause;

pub(super) use self::term::run;
pub(crate) use self::{journal::Journal, pod_admission::PodAdmission};
use crate::{agents::Agents, replica::Replica, write::Writer};

/// The handles of the controllers' loop: the leases of nodes, and admission for the pods that it creates.
pub(crate) struct Controllers {
    pub replica: Arc<Replica>,
    pub agents: Arc<Agents>,
    pub writer: Arc<Writer>,
}

impl Controllers {
    /// Sets the object aside that ended the process, if there is one. Without a journal, records that no controllers run.
    pub(super) async fn report_start(&self, journal: Option<&Arc<Journal>>) {
        let Some(journal) = journal else {
            return incident::record_surely(&self.replica, journal::Line::default(), Cause::Disabled).await;
        };
        if let Some(step) = journal.culprit() {
            incident::record_surely(&self.replica, step, Cause::Crashed).await;
            journal.forget_crashes();
        }
    }
}
