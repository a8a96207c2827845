//! Numbers forwarded proposals, so that retransmissions are applied once.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard},
};

use skep_state::{SENT_MAX, Sent};
use skep_sys::Locked;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// This store as a sender of forwarded proposals.
#[derive(Debug)]
pub(crate) struct Sequencer {
    by: u64,
    numbers: Mutex<Numbers>,
    permits: Arc<Semaphore>,
}

#[derive(Debug, Default)]
struct Numbers {
    next: u64,
    waited_for: BTreeSet<u64>,
}

/// The number of a proposal whose outcome is awaited. Dropping it gives up.
#[derive(Debug)]
pub(crate) struct Ticket {
    sending: Arc<Sequencer>,
    number: u64,
    _permit: OwnedSemaphorePermit,
}

impl Sequencer {
    /// A new random sender id, for each opening of a store.
    pub(crate) fn new() -> Self {
        Self {
            by: uuid::Uuid::new_v4().as_u64_pair().0,
            numbers: Mutex::default(),
            permits: Arc::new(Semaphore::new(SENT_MAX / 2)),
        }
    }

    /// This store's sender id.
    pub(crate) fn by(&self) -> u64 {
        self.by
    }

    /// The next number; waits while too many proposals are in flight.
    pub(crate) async fn ticket(self: &Arc<Self>) -> Ticket {
        let permits = self.permits.clone().acquire_owned().await;
        let permits = permits.expect("it is never closed");
        let mut numbers = self.lock();
        let number = numbers.next;
        numbers.next += 1;
        numbers.waited_for.insert(number);
        drop(numbers);
        Ticket {
            sending: self.clone(),
            number,
            _permit: permits,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Numbers> {
        self.numbers.locked()
    }
}

impl Ticket {
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// The proposal's number and the lowest one still awaited, for the receiver.
    pub(crate) fn sent(&self) -> Sent {
        let first = self.sending.lock().waited_for.first().copied();
        Sent {
            by: self.sending.by,
            number: self.number,
            settled: first.unwrap_or(self.number),
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.sending.lock().waited_for.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_nobody_waits_for_any_more_is_settled() {
        let sending = Arc::new(Sequencer::new());
        let first = sending.ticket().await;
        let second = sending.ticket().await;
        assert_eq!((second.sent().number, second.sent().settled), (1, 0));
        drop(first);
        let third = sending.ticket().await;
        assert_eq!((third.sent().number, third.sent().settled), (2, 1));
        assert_ne!(sending.by(), Sequencer::new().by());
    }

    #[tokio::test]
    async fn so_many_are_waited_for_that_receivers_remember_them_all() {
        let sending = Arc::new(Sequencer::new());
        let mut tickets = Vec::new();
        for _ in 0..SENT_MAX / 2 {
            tickets.push(sending.ticket().await);
        }
        let next = tokio::spawn({
            let sending = sending.clone();
            async move { sending.ticket().await.number() }
        });
        tokio::task::yield_now().await;
        assert!(!next.is_finished(), "there is no room");
        tickets.pop();
        assert_eq!(next.await.unwrap(), SENT_MAX as u64 / 2);
    }
}
