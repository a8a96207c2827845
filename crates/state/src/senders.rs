//! Deduplicates forwarded proposals. Each sender numbers its proposals and states which of them it still waits for.
//!
//! Outcomes are remembered exactly as long as the sender may ask for them, however many writes happen meanwhile. A
//! duplicate is answered with the first outcome, and a proposal that nobody waits for any more is not applied.

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::{Outcome, change::Sent};

/// The most senders that are remembered; the least recently active is forgotten. A server is a new sender after each start.
pub const SENDERS_MAX: usize = 64;

/// The most proposals that a sender may wait for at a time. Senders enforce this themselves; if one does not, its oldest
/// proposal counts as abandoned.
pub const SENT_MAX: usize = 4096;

/// The known senders. Part of the replicated state, so every replica remembers the same.
#[derive(Clone, Debug, Default)]
pub(crate) struct Senders {
    by: OrdMap<u64, Sender>,
    /// Senders by last activity, as a counter.
    order: OrdMap<u64, u64>,
    next: u64,
}

#[derive(Clone, Debug, Default)]
struct Sender {
    settled: u64,
    answers: OrdMap<u64, Arc<[Outcome]>>,
    last_used: u64,
}

/// Classification of an arriving proposal.
pub(crate) enum Arrival {
    New,
    /// A duplicate, with the first outcomes.
    Again(Arc<[Outcome]>),
    /// The sender no longer waits for it.
    Late,
}

/// A sender in a snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SenderRecord {
    by: u64,
    settled: u64,
    answers: Vec<(u64, Vec<Outcome>)>,
}

impl Senders {
    /// The outcomes of a proposal, if its sender may still wait for them.
    pub(crate) fn answered(&self, by: u64, number: u64) -> Option<&[Outcome]> {
        let sender = self.by.get(&by)?;
        sender.answers.get(&number).map(|outcomes| &**outcomes)
    }

    /// Records the arrival of a proposal and classifies it.
    pub(crate) fn arrive(&mut self, sent: &Sent) -> Arrival {
        let sender = self.touch(sent.by);
        sender.settle(sent.settled);
        match sender.answers.get(&sent.number) {
            Some(outcomes) => Arrival::Again(outcomes.clone()),
            None if sent.number < sender.settled => Arrival::Late,
            None => Arrival::New,
        }
    }

    /// Remembers the outcomes of a proposal that has arrived.
    pub(crate) fn answer(&mut self, sent: &Sent, outcomes: &[Outcome]) {
        let Some(sender) = self.by.get_mut(&sent.by) else {
            return;
        };
        sender.answers.insert(sent.number, outcomes.into());
        while sender.answers.len() > SENT_MAX
            && let Some((oldest, _)) = sender.answers.get_min().cloned()
        {
            sender.settle(oldest + 1);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.by.len()
    }

    /// Every sender, the least recently active first.
    pub(crate) fn known(&self) -> impl Iterator<Item = SenderRecord> {
        let senders = self
            .order
            .iter()
            .filter_map(|(_, by)| Some((*by, self.by.get(by)?)));
        senders.map(|(by, sender)| SenderRecord {
            by,
            settled: sender.settled,
            answers: sender
                .answers
                .iter()
                .map(|(number, outcomes)| (*number, outcomes.to_vec()))
                .collect(),
        })
    }

    /// Restores a sender from a snapshot, in the order of [`Self::known`].
    pub(crate) fn restore(&mut self, known: SenderRecord) {
        let sender = self.touch(known.by);
        sender.settled = known.settled;
        sender.answers = known
            .answers
            .into_iter()
            .map(|(number, outcomes)| (number, Arc::from(outcomes)))
            .collect();
    }

    fn touch(&mut self, by: u64) -> &mut Sender {
        let now = self.next;
        self.next += 1;
        if let Some(sender) = self.by.get(&by) {
            self.order.remove(&sender.last_used);
        } else if self.by.len() >= SENDERS_MAX
            && let Some((first, silent)) = self.order.get_min().copied()
        {
            self.order.remove(&first);
            self.by.remove(&silent);
        }
        self.order.insert(now, by);
        let sender = self.by.entry(by).or_default();
        sender.last_used = now;
        sender
    }
}

impl Sender {
    fn settle(&mut self, settled: u64) {
        self.settled = self.settled.max(settled);
        while let Some((number, _)) = self.answers.get_min().cloned()
            && number < self.settled
        {
            self.answers.remove(&number);
        }
    }
}

impl PartialEq for Senders {
    fn eq(&self, other: &Self) -> bool {
        let all = |senders: &Self| -> Vec<_> {
            let known = senders.known();
            known
                .map(|known| (known.by, known.settled, known.answers))
                .collect()
        };
        all(self) == all(other)
    }
}
