//! Batches concurrent proposals on their way to the log or to the leader.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, stream::FuturesUnordered};
use skep_sys::Locked;
use tokio::{
    sync::{mpsc, oneshot},
    task::yield_now,
    time::timeout,
};

use crate::{
    ProposeError,
    peers::{Reply, Request, RpcError},
    queues::{LocalQueue, Proposal, QueueItem, QueuedEntry, WAITING_MAX, Written},
    raft::Command,
    store::Inner,
};

/// Target size of a batch in bytes; a single proposal may be larger.
const TOGETHER_BYTES_MAX: usize = 1024 * 1024;

/// Batches in flight: one being written to disk, and one behind it.
const IN_FLIGHT_MAX: usize = 2;

/// Timeout of a batch; no caller waits longer.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// Writes queued proposals to the log until the store is dropped.
pub(crate) async fn write_own(inner: Weak<Inner>, queue: LocalQueue) {
    together(queue, |batch| write(inner.clone(), batch)).await;
}

impl Inner {
    /// The queue for another server.
    pub(crate) fn queue_to(self: &Arc<Self>, id: u64) -> mpsc::Sender<QueuedEntry> {
        let mut others = self.queues.others.locked();
        let queue = others.entry(id).or_insert_with(|| {
            let (sender, queue) = mpsc::channel(WAITING_MAX);
            let inner = Arc::downgrade(self);
            self.spawn(async move { together(queue, |batch| forward(inner.clone(), batch)).await });
            sender
        });
        queue.clone()
    }
}

/// Takes items from a queue and sends them in batches, a few batches at a time.
async fn together<T: QueueItem, F: Future<Output = ()>>(
    mut queue: mpsc::Receiver<T>,
    send: impl Fn(Vec<T>) -> F,
) {
    let mut in_flight = FuturesUnordered::new();
    loop {
        let remaining = in_flight.len() < IN_FLIGHT_MAX;
        tokio::select! {
            biased;
            Some(()) = in_flight.next() => {}
            first = queue.recv(), if remaining => {
                let Some(first) = first else { break };
                // Lets tasks that are ready add to this batch.
                yield_now().await;
                let batch = fill(&mut queue, first);
                if !batch.is_empty() {
                    in_flight.push(send(batch));
                }
            }
        }
    }
    while in_flight.next().await.is_some() {}
}

/// Adds the items that are queued already.
fn fill<T: QueueItem>(queue: &mut mpsc::Receiver<T>, first: T) -> Vec<T> {
    let mut bytes = first.bytes();
    let mut batch = vec![first];
    while bytes < TOGETHER_BYTES_MAX
        && let Ok(next) = queue.try_recv()
    {
        bytes += next.bytes();
        batch.push(next);
    }
    batch.retain(QueueItem::wanted);
    batch
}

/// Writes a batch to this server's own log.
async fn write(inner: Weak<Inner>, batch: Vec<Proposal>) {
    let Some(inner) = inner.upgrade() else { return };
    let json = list(batch.iter().map(|proposal| &proposal.json));
    let mut entries = Vec::new();
    let mut waiting = Vec::with_capacity(batch.len());
    for proposal in batch {
        waiting.push((proposal.entries.len(), proposal.answer));
        entries.extend(proposal.entries);
    }
    let written = timeout(
        ANSWER_LIMIT,
        inner.write_command(Command::new(entries, json.into())),
    )
    .await;
    answer(waiting, written.unwrap_or(Err(ProposeError::Uncertain)));
}

/// Forwards a batch to another server.
async fn forward(inner: Weak<Inner>, batch: Vec<QueuedEntry>) {
    let Some(inner) = inner.upgrade() else { return };
    let to = batch[0].to.clone();
    let json = list(batch.iter().map(|parcel| &parcel.json));
    let reply = inner
        .peers
        .call(&to, &Request::Propose(json.into()), ANSWER_LIMIT)
        .await;
    drop(inner);
    let taken = match reply {
        // The other store has stopped; another server will be elected.
        Ok(Reply::Propose(Err(ProposeError::Stopped | ProposeError::Storage(_)))) => {
            Err(ProposeError::Uncertain)
        }
        Ok(Reply::Propose(taken)) => taken,
        Err(RpcError::Unreachable(_) | RpcError::Refused(_)) => Err(ProposeError::NotLeader { leader: None }),
        Ok(_) | Err(RpcError::Lost(_) | RpcError::TimedOut) => Err(ProposeError::Uncertain),
    };
    for parcel in batch {
        // The receiver may have been dropped.
        parcel.answer.send(taken.clone()).ok();
    }
}

/// Distributes the outcomes of a batch to its callers.
fn answer(waiting: Vec<(usize, oneshot::Sender<Written>)>, written: Written) {
    let expected: usize = waiting.iter().map(|(count, _)| count).sum();
    let mut written = match written {
        Ok(outcomes) if outcomes.len() == expected => Ok(outcomes.into_iter()),
        Ok(_) => Err(ProposeError::Uncertain),
        Err(error) => Err(error),
    };
    for (count, waiting) in waiting {
        let own = match &mut written {
            Ok(outcomes) => Ok(outcomes.take(count).collect()),
            Err(error) => Err(error.clone()),
        };
        // The receiver may have been dropped.
        waiting.send(own).ok();
    }
}

/// Joins serialized JSON values to a JSON list.
fn list<'a>(parts: impl Iterator<Item = &'a Bytes> + Clone) -> Vec<u8> {
    let bytes: usize = parts.clone().map(|part| part.len() + 1).sum();
    let mut json = Vec::with_capacity(bytes + 1);
    json.push(b'[');
    for (index, part) in parts.enumerate() {
        if index > 0 {
            json.push(b',');
        }
        json.extend_from_slice(part);
    }
    json.push(b']');
    json
}
