//! [`Watch`]: a stream of changes after a revision.

use std::sync::Arc;

use skep_state::{Compacted, StateEvent};
use tokio::sync::watch;

use crate::machine::Shared;

const BATCH_MAX: usize = 1024;

/// A stream of changes.
///
/// A watch has no queue of its own but reads from the store's bounded history: a slow watcher costs nothing, and gets an error
/// once it has fallen too far behind.
#[derive(Clone, Debug)]
pub struct Watch {
    shared: Arc<Shared>,
    revisions: watch::Receiver<u64>,
    seen: u64,
}

impl Watch {
    /// # Errors
    /// [`Compacted`] if the history does not reach back to `from`.
    pub(crate) fn new(shared: Arc<Shared>, from: u64) -> Result<Self, Compacted> {
        drop(shared.view().changes_since(from)?);
        let revisions = shared.revisions();
        Ok(Self {
            shared,
            revisions,
            seen: from,
        })
    }

    /// The revision up to which all changes have been returned.
    pub fn seen(&self) -> u64 {
        self.seen
    }

    /// The next changes, oldest first, from 1 to 1024. Waits for a change; for ever if the store is shut down. Cancel-safe.
    ///
    /// # Errors
    /// [`Compacted`] once the watcher has fallen too far behind: list again, and watch from there.
    pub async fn next(&mut self) -> Result<Vec<Arc<StateEvent>>, Compacted> {
        loop {
            self.revisions.mark_unchanged();
            let events: Vec<_> = self
                .shared
                .view()
                .changes_since(self.seen)?
                .take(BATCH_MAX)
                .cloned()
                .collect();
            if let Some(last) = events.last() {
                self.seen = last.revision;
                return Ok(events);
            }
            if self.revisions.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}
