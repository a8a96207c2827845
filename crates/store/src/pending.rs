//! Matches forwarded proposals with their outcomes, which arrive through this server's own log.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard},
};

use skep_state::{Entry, Outcome, State};
use skep_sys::Locked;
use tokio::sync::oneshot;

/// Forwarded proposals whose outcomes are awaited until this server has applied them.
#[derive(Debug)]
pub(crate) struct PendingProposals {
    /// This store's sender id.
    by: u64,
    by_number: Mutex<HashMap<u64, Listener>>,
}

/// Receives the outcomes of a proposal.
pub(crate) type Listener = oneshot::Sender<Vec<Outcome>>;

/// The wait for one proposal. Dropping it cancels the wait.
#[derive(Debug)]
pub(crate) struct Wait {
    awaited: Arc<PendingProposals>,
    number: u64,
    outcomes: oneshot::Receiver<Vec<Outcome>>,
}

impl PendingProposals {
    pub(crate) fn new(by: u64) -> Self {
        Self {
            by,
            by_number: Mutex::default(),
        }
    }

    /// Registers a wait; has to happen before the proposal is sent.
    pub(crate) fn wait_for(self: &Arc<Self>, number: u64) -> Wait {
        let (sender, outcomes) = oneshot::channel();
        self.lock().insert(number, sender);
        Wait {
            awaited: self.clone(),
            number,
            outcomes,
        }
    }

    /// The listeners of these entries, by position. They are notified once readers see the changes.
    pub(crate) fn among(&self, entries: &[Entry]) -> Vec<(usize, Listener)> {
        let mut by_number = self.lock();
        if by_number.is_empty() {
            return Vec::new();
        }
        let waits = |(position, entry): (usize, &Entry)| {
            let sent = entry.sent.filter(|sent| sent.by == self.by)?;
            Some((position, by_number.remove(&sent.number)?))
        };
        entries.iter().enumerate().filter_map(waits).collect()
    }

    /// Notifies listeners of proposals that were applied as part of an installed snapshot.
    pub(crate) fn replaced(&self, state: &State) {
        let answered = |number: &u64| state.answered_to(self.by, *number);
        for (number, waiting) in self.lock().extract_if(|number, _| answered(number).is_some()) {
            // The receiver may have been dropped.
            waiting.send(answered(&number).unwrap_or_default().to_vec()).ok();
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Listener>> {
        self.by_number.locked()
    }
}

impl Wait {
    /// The outcomes of the proposal; `None` if the store has stopped.
    pub(crate) async fn outcomes(&mut self) -> Option<Vec<Outcome>> {
        (&mut self.outcomes).await.ok()
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        self.outcomes.close();
        let mut by_number = self.awaited.lock();
        // A retry may have registered for the number meanwhile.
        if by_number
            .get(&self.number)
            .is_some_and(oneshot::Sender::is_closed)
        {
            by_number.remove(&self.number);
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Time;
    use skep_state::Sent;

    use super::*;

    fn entry(by: u64, number: u64) -> Entry {
        Entry {
            request_id: String::new(),
            sent: Some(Sent {
                by,
                number,
                settled: 0,
            }),
            now: Time::default(),
            changes: Vec::new(),
        }
    }

    #[tokio::test]
    async fn the_waiter_for_a_proposal_of_this_store_is_notified() {
        let awaited = Arc::new(PendingProposals::new(7));
        let mut one = awaited.wait_for(1);
        let gone = awaited.wait_for(2);
        drop(gone);
        let among = awaited.among(&[entry(8, 1), entry(7, 2), entry(7, 1)]);
        assert_eq!(among.len(), 1, "not for another one's of the same number");
        for (position, listener) in among {
            assert_eq!(position, 2);
            listener.send(vec![]).unwrap();
        }
        assert_eq!(one.outcomes().await, Some(vec![]));
        assert!(awaited.lock().is_empty());
    }

    #[tokio::test]
    async fn a_second_try_waits_on_when_the_first_is_cancelled() {
        let awaited = Arc::new(PendingProposals::new(7));
        let first = awaited.wait_for(1);
        let _second = awaited.wait_for(1);
        drop(first);
        assert_eq!(awaited.among(&[entry(7, 1)]).len(), 1);
    }

    #[tokio::test]
    async fn a_state_from_elsewhere_may_hold_the_answer() {
        let awaited = Arc::new(PendingProposals::new(7));
        let mut known = awaited.wait_for(1);
        let unknown = awaited.wait_for(2);
        let mut state = State::default();
        state.apply(&entry(7, 1));
        awaited.replaced(&state);
        assert_eq!(known.outcomes().await, Some(vec![]));
        assert_eq!(awaited.lock().len(), 1);
        drop(unknown);
        assert!(awaited.lock().is_empty(), "who gave up is forgotten");
    }
}
