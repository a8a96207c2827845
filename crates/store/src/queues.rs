//! The queues in which proposals and reads wait to be batched.

use std::{collections::BTreeMap, sync::Mutex};

use bytes::Bytes;
use skep_state::{Entry, Outcome};
use tokio::sync::{mpsc, oneshot};

use crate::{Member, ProposeError, ReadError};

/// A queued read.
pub(crate) type QueuedRead = oneshot::Sender<Result<(), ReadError>>;

/// Capacity of a queue; further proposals wait for space.
pub(crate) const WAITING_MAX: usize = 4096;

/// The outcomes of each entry in a proposal.
pub(crate) type Written = Result<Vec<Vec<Outcome>>, ProposeError>;

/// Entries queued for this server's own log.
pub(crate) struct Proposal {
    pub(crate) entries: Vec<Entry>,
    /// The entries as JSON, separated by commas.
    pub(crate) json: Bytes,
    pub(crate) answer: oneshot::Sender<Written>,
}

/// An entry queued for forwarding to a leader.
pub(crate) struct QueuedEntry {
    pub(crate) to: Member,
    /// The entry as JSON.
    pub(crate) json: Bytes,
    pub(crate) answer: oneshot::Sender<Result<(), ProposeError>>,
}

/// The queues of proposals: one for the own log and one for each server to forward to, so that an unreachable server delays
/// nobody else.
pub(crate) struct ProposalQueues {
    own: mpsc::Sender<Proposal>,
    pub(crate) others: Mutex<BTreeMap<u64, mpsc::Sender<QueuedEntry>>>,
}

/// The queue for this server's own log.
pub(crate) type LocalQueue = mpsc::Receiver<Proposal>;

impl ProposalQueues {
    pub(crate) fn new() -> (Self, LocalQueue) {
        let (own, queue) = mpsc::channel(WAITING_MAX);
        let others = Mutex::default();
        (Self { own, others }, queue)
    }

    pub(crate) fn own(&self) -> &mpsc::Sender<Proposal> {
        &self.own
    }
}

impl QueueItem for Proposal {
    fn bytes(&self) -> usize {
        self.json.len()
    }

    fn wanted(&self) -> bool {
        !self.answer.is_closed()
    }
}

impl QueueItem for QueuedEntry {
    fn bytes(&self) -> usize {
        self.json.len()
    }

    fn wanted(&self) -> bool {
        !self.answer.is_closed()
    }
}

/// An item of a queue.
pub(crate) trait QueueItem {
    fn bytes(&self) -> usize;
    /// False once the caller has given up.
    fn wanted(&self) -> bool;
}
