//! [`Replica`]: this server's copy of the cluster's state.

use std::sync::Arc;

use skep_controllers::Settings;
use skep_observe_evidence::Ledger;
use skep_state::{Change, Entry, Outcome, State};
use skep_store::{ProposeError, Store};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{clock::now, failure::Failure};

/// Reads the replicated state, and proposes changes without admission. Clients' writes go through `write::Writer`.
pub(crate) struct Replica {
    pub store: Store,
    /// The same on every server of the cluster.
    pub settings: Settings,
    /// Cancelled when the server stops: ends everything that waits for changes.
    pub shutdown: CancellationToken,
    /// The evidence of this server's parts.
    pub evidence: Ledger,
    pub clock: std::sync::Mutex<crate::clock::StepDetector>,
    /// Set if this server only shows the copy of a site.
    pub copy: Option<skep_deploy_fleet::copy::OpenedCopy>,
}

impl Replica {
    /// The clock, for whoever deletes by it.
    pub(crate) fn read_clock(&self) -> skep_api::steady_clock::Reading {
        skep_sys::Locked::locked(&self.clock).read(crate::clock::now())
    }

    /// # Errors
    /// If this server only shows the copy of a site.
    pub(crate) fn check_is_live(&self) -> Result<(), Failure> {
        match &self.copy {
            Some(copy) => Err(Failure::Denied(format!(
                "{}: `skep fleet ask` sends a request there",
                copy.notice(now())
            ))),
            None => Ok(()),
        }
    }

    /// True while this server is the leader.
    pub(crate) fn leads(&self) -> bool {
        *self.store.leadership().borrow()
    }

    /// This server's own state, which may lag behind the leader's.
    pub(crate) fn state(&self) -> State {
        self.store.state()
    }

    /// As [`Replica::state`], shared instead of cloned.
    pub(crate) fn view(&self) -> Arc<State> {
        self.store.view()
    }

    /// A linearizable read, with every write acknowledged before the call; this server's own state if `stale_ok`.
    pub(crate) async fn read(&self, stale_ok: bool) -> Result<State, Failure> {
        if stale_ok {
            return Ok(self.store.state());
        }
        self.store
            .read()
            .await
            .map_err(|error| Failure::Unavailable(error.to_string()))
    }

    /// Writes changes as one log entry; returns once they are committed and applied.
    pub(crate) async fn propose(
        &self,
        request_id: &str,
        changes: Vec<Change>,
    ) -> Result<Vec<Outcome>, Failure> {
        let entry = Entry {
            request_id: request_id.to_owned(),
            sent: None,
            now: now(),
            changes,
        };
        self.store.propose(entry).await.map_err(|error| match error {
            ProposeError::TooLarge { .. } => Failure::TooLarge(error.to_string()),
            _ => Failure::Unavailable(error.to_string()),
        })
    }

    /// Watches the revision of this server's own state.
    pub(crate) fn revisions(&self) -> watch::Receiver<u64> {
        self.store.revisions()
    }
}
