//! [`Store`], the handle to the replicated state.

pub(crate) mod open;

use std::{
    any::Any,
    sync::{Arc, Mutex, Once},
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::errors::Fatal;
use skep_state::{Compacted, State};
use skep_sys::Locked;
use tokio::{
    sync::{Notify, mpsc, watch},
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{
    Member, SnapshotError, SnapshotInfo, StoreConfig, Watch,
    blocking::blocking,
    find_leader::LeaderSearch,
    identity::StoreIdentity,
    leadership::View,
    log::Log,
    machine::{Raft, Shared},
    peers::{Incoming, Manage, Peers},
    queues::{ProposalQueues, QueuedRead},
    raft::Types,
    sequence::Sequencer,
    snapshot::Snapshots,
};

/// Interval for requesting a snapshot again if none has begun.
const SNAPSHOT_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Timeout for transferring the leadership at shutdown.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);

/// The replicated state, durable in a directory. Clones are handles to the same store.
#[derive(Clone)]
pub struct Store {
    /// An `Arc<Inner>`. With its type, the compiler would prove for every function that keeps a store across an await that
    /// all types of the Raft library are `Send` and `Sync`. The methods return boxed futures for the same reason.
    inner: Arc<dyn Any + Send + Sync>,
}

pub(crate) struct Inner {
    pub(crate) config: StoreConfig,
    pub(crate) identity: Arc<StoreIdentity>,
    pub(crate) raft: Raft,
    pub(crate) log: Log,
    pub(crate) shared: Arc<Shared>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) incoming: Incoming,
    pub(crate) peers: Arc<Peers>,
    pub(crate) view: watch::Receiver<View>,
    pub(crate) leads: watch::Receiver<bool>,
    pub(crate) members: watch::Receiver<Vec<Member>>,
    pub(crate) failure: watch::Receiver<Option<String>>,
    pub(crate) reads: mpsc::Sender<QueuedRead>,
    pub(crate) queues: ProposalQueues,
    pub(crate) sending: Arc<Sequencer>,
    /// Notified when a write was refused for lack of disk space.
    pub(crate) short_of_space: Arc<Notify>,
    /// Held from the check of the quorum until the removal is applied: two removals may each be safe, and not both.
    pub(crate) removing: tokio::sync::Mutex<()>,
    /// Logs only the first refusal of [`Self::check_not_forked`].
    pub(crate) fork_reported: Once,
    /// Background tasks; emptied by shutdown.
    tasks: Mutex<JoinSet<()>>,
}

impl Store {
    /// Answers a message delivered by another server's [`crate::Transport`]. `from` is the server number in its
    /// certificate.
    pub fn serve(&self, from: u64, request: Bytes) -> BoxFuture<'_, Bytes> {
        Box::pin(async move { self.inner().answer(from, &request).await })
    }

    /// This server's own state, which may lag behind the leader's. Cheap.
    pub fn state(&self) -> State {
        self.inner().shared.state()
    }

    /// As [`Store::state`], shared instead of cloned: for callers with thousands of reads a second.
    pub fn view(&self) -> Arc<State> {
        self.inner().shared.view()
    }

    /// The revision of this server's own state.
    pub fn revisions(&self) -> watch::Receiver<u64> {
        self.inner().shared.revisions()
    }

    /// Watches the changes after a revision.
    ///
    /// # Errors
    /// [`Compacted`] if the history does not reach back that far.
    pub fn watch(&self, from: u64) -> Result<Watch, Compacted> {
        Watch::new(self.inner().shared.clone(), from)
    }

    /// The cluster's id, which never changes. Empty until this server has been contacted by its cluster.
    pub fn cluster_id(&self) -> &str {
        self.inner()
            .identity
            .origin()
            .map_or("", |origin| &origin.cluster_id)
    }

    /// This server's number in the cluster.
    pub fn server_id(&self) -> u64 {
        self.inner().config.member.id
    }

    /// Waits until the store stops because of a failure, such as of its disk, and returns the reason. Waits for ever if the
    /// store is shut down in order.
    pub async fn failed(&self) -> String {
        let mut failure = self.inner().failure.clone();
        let why = failure
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|why| why.clone());
        match why {
            Some(why) => why,
            None => std::future::pending().await,
        }
    }

    /// Takes a snapshot of at least everything applied so far.
    ///
    /// # Errors
    /// If it cannot be written; the store continues without it.
    pub fn snapshot(&self) -> BoxFuture<'_, Result<SnapshotInfo, SnapshotError>> {
        Box::pin(async move {
            let wanted = self.state().revision();
            let mut attempts = self.inner().snapshots.attempts();
            loop {
                attempts.mark_unchanged();
                if let Some((_, newest)) = self
                    .inner()
                    .snapshots
                    .newest()
                    .filter(|(_, info)| info.revision >= wanted)
                {
                    return Ok(newest);
                }
                self.inner()
                    .raft
                    .trigger()
                    .snapshot()
                    .await
                    .map_err(|_| SnapshotError::Stopped)?;
                tokio::select! {
                    changed = attempts.changed() => changed.map_err(|_| SnapshotError::Stopped)?,
                    // The consensus library may have ignored the request because the last attempt had not ended yet.
                    () = sleep(SNAPSHOT_RETRY_DELAY) => continue,
                    () = self.stopped() => return Err(SnapshotError::Stopped),
                }
                // The result may be that of an earlier attempt; the next one covers what is needed.
                if let Some(Err(error)) = attempts.borrow_and_update().result.clone() {
                    return Err(error);
                }
            }
        })
    }

    /// Shuts the store down: transfers the leadership, answers pending proposals, flushes the log and unlocks the directory.
    /// Other handles return [`crate::ProposeError::Stopped`] from then on.
    pub async fn shutdown(self) {
        let inner = self.inner();
        if inner.view.borrow().leads && inner.transferee().is_some() {
            // Without a successor, the other servers elect one after the heartbeat timeout.
            timeout(TRANSFER_TIMEOUT, inner.manage_here(Manage::Transfer(None)))
                .await
                .ok();
        }
        inner.raft.shutdown().await.ok();
        let mut tasks = std::mem::take(&mut *inner.tasks.locked());
        let log = inner.log.clone();
        let snapshots = inner.snapshots.clone();
        let closing = blocking(move || {
            log.close();
            snapshots.settle();
        });
        closing.await.ok();
        tasks.shutdown().await;
        inner.identity.close();
    }

    pub(crate) fn inner(&self) -> &Arc<Inner> {
        self.inner.downcast_ref().expect("nothing else is stored in it")
    }

    /// Waits until the store has stopped, by failure or shutdown.
    async fn stopped(&self) {
        let mut leads = self.inner().leads.clone();
        while leads.changed().await.is_ok() {}
    }
}

impl Inner {
    /// Spawns a task that runs until the store is shut down.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.locked().spawn(task);
    }

    /// Starts a search for the leader with this timeout.
    pub(crate) fn find_leader(&self, limit: Duration) -> LeaderSearch {
        LeaderSearch::new(self.config.member.id, self.view.clone(), limit)
    }

    /// Why the store failed; `None` if it was shut down.
    pub(crate) fn why_stopped(&self, fatal: &Fatal<Types>) -> Option<String> {
        match fatal {
            Fatal::Stopped => self.failure.borrow().clone(),
            other => Some(self.shared.diagnose(other)),
        }
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store")
            .field("config", &self.inner().config)
            .finish_non_exhaustive()
    }
}
