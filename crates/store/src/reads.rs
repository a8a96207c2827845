//! Linearizable reads (ReadIndex): the leader confirms its leadership and returns the commit index, and this server reads
//! its own state once it has applied that index. Concurrent reads share one request.

use std::{sync::Weak, time::Duration};

use futures::future::BoxFuture;
use openraft::{
    ReadPolicy,
    errors::{LinearizableReadError, RaftError},
};
use skep_state::State;
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

use crate::{
    ReadError, Store,
    find_leader::Target,
    peers::{Reply, Request},
    queues::QueuedRead,
    store::Inner,
};

/// Timeout of a read as a whole.
const LIMIT: Duration = Duration::from_secs(5);

/// Timeout of an attempt with one leader.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(2);

/// Capacity of the queue; further reads wait for space.
const WAITING_MAX: usize = 4096;

/// The queue of reads.
pub(crate) fn queue() -> (mpsc::Sender<QueuedRead>, mpsc::Receiver<QueuedRead>) {
    mpsc::channel(WAITING_MAX)
}

/// Serves queued reads in batches until the store is dropped.
pub(crate) async fn answer_reads(inner: Weak<Inner>, mut queue: mpsc::Receiver<QueuedRead>) {
    let mut waiting = Vec::new();
    while queue.recv_many(&mut waiting, WAITING_MAX).await > 0 {
        let Some(inner) = inner.upgrade() else {
            return;
        };
        let answer = inner.confirm_anywhere().await;
        for waiting in waiting.drain(..) {
            // The receiver may have been dropped.
            waiting.send(answer.clone()).ok();
        }
    }
}

impl Store {
    /// A linearizable read: the state with at least every write acknowledged before this call, by any server.
    ///
    /// # Errors
    /// If no server can confirm its leadership within five seconds.
    pub fn read(&self) -> BoxFuture<'_, Result<State, ReadError>> {
        Box::pin(async move {
            if !self.inner().peers.any() {
                self.inner().confirm_here().await?;
                return Ok(self.state());
            }
            let (sender, receiver) = oneshot::channel();
            self.inner()
                .reads
                .send(sender)
                .await
                .map_err(|_| ReadError::Stopped)?;
            receiver.await.map_err(|_| ReadError::Stopped)??;
            Ok(self.state())
        })
    }
}

impl Inner {
    /// Waits until this server's state includes every write acknowledged before.
    async fn confirm_anywhere(&self) -> Result<(), ReadError> {
        let mut search = self.find_leader(LIMIT);
        loop {
            let attempt = match search.target() {
                Target::Here => self.confirm_here().await,
                Target::There(member) => {
                    let limit = search.left().min(ATTEMPT_LIMIT);
                    match self.peers.call(&member, &Request::ReadIndex, limit).await {
                        Ok(Reply::ReadIndex(Ok(index))) => self.reach(index, search.left()).await,
                        Ok(Reply::ReadIndex(Err(ReadError::NotLeader { leader }))) => {
                            Err(ReadError::NotLeader { leader })
                        }
                        _ => Err(ReadError::NoQuorum),
                    }
                }
                Target::Nobody => Err(ReadError::NotLeader { leader: None }),
            };
            let error = match attempt {
                Err(error @ (ReadError::NotLeader { .. } | ReadError::NoQuorum)) => error,
                other => return other,
            };
            if let ReadError::NotLeader { leader } = error {
                search.hint(leader);
            }
            if !search.again().await {
                return Err(error);
            }
        }
    }

    async fn confirm_here(&self) -> Result<(), ReadError> {
        let confirmed = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        let confirmed = timeout(ATTEMPT_LIMIT, confirmed).await;
        let confirmed = confirmed.map_err(|_| ReadError::NoQuorum)?;
        confirmed.map(drop).map_err(|error| self.read_error(error))
    }

    /// For another server: the read index, if this server can confirm its leadership.
    pub(crate) async fn read_index_here(&self) -> Result<u64, ReadError> {
        let confirmed = self.raft.get_read_linearizer(ReadPolicy::ReadIndex);
        let confirmed = timeout(ATTEMPT_LIMIT, confirmed).await;
        let linearizer = confirmed
            .map_err(|_| ReadError::NoQuorum)?
            .map_err(|error| self.read_error(error))?;
        Ok(linearizer.read_log_id().index())
    }

    /// Waits until this server has applied this index.
    async fn reach(&self, index: u64, limit: Duration) -> Result<(), ReadError> {
        let wait = self.raft.wait(Some(limit));
        let reached = wait.applied_index_at_least(Some(index), "a read").await;
        reached.map(drop).map_err(|_| ReadError::NoQuorum)
    }

    fn read_error(
        &self,
        error: RaftError<crate::raft::Types, LinearizableReadError<crate::raft::Types>>,
    ) -> ReadError {
        match error {
            RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => ReadError::NotLeader {
                leader: forward.leader_id,
            },
            RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => ReadError::NoQuorum,
            RaftError::Fatal(fatal) => self
                .why_stopped(&fatal)
                .map_or(ReadError::Stopped, ReadError::Storage),
        }
    }
}
