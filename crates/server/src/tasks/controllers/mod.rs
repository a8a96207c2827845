//! The leader's loop: runs controllers and scheduler for what has changed, and writes their changes in one entry.

mod admission;
mod entry;
mod incident;
mod term;
mod watchdog;

use std::sync::Arc;

use skep_controllers::incidents::Cause;

pub(crate) use self::admission::Admission;
pub(super) use self::term::run;
use super::journal::{Journal, Line};
use crate::{agent_registry::Agents, replica::Replica, write::Writer};

/// The handles of the controllers' loop: the leases of nodes, and admission for its writes.
pub(crate) struct Controllers {
    pub replica: Arc<Replica>,
    pub agents: Arc<Agents>,
    pub writer: Arc<Writer>,
}

impl Controllers {
    /// Sets the object aside that ended the process, if there is one. Without a journal, records that no controllers run.
    pub(super) async fn report_start(&self, journal: Option<&Arc<Journal>>) {
        let Some(journal) = journal else {
            return incident::record_with_retry(&self.replica, Line::default(), Cause::Disabled).await;
        };
        if let Some(step) = journal.culprit() {
            incident::record_with_retry(&self.replica, step, Cause::Crashed).await;
            journal.forget_crashes();
        }
    }
}
