//! The orderly shutdown of a node: its pods are suspended by priority, and its addresses and volumes are released.
//!
//! No step depends on a server. A shutdown lasts until it is cancelled or the agent ends, so the next agent serves at once.

mod sequence;
mod stages;

use std::{sync::Arc, time::Duration};

use tokio::sync::watch;

pub(crate) use self::sequence::Sequence;

/// Requests and cancels shutdowns. A shutdown goes on when its caller has gone.
#[derive(Default)]
pub(crate) struct Shutdown(watch::Sender<State>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Serving,
    /// With the grace period.
    Stopping(Duration),
    Down(Result<(), String>),
    Resuming,
}

impl Shutdown {
    /// Begins a shutdown unless one has begun, or repeats one that has failed, and waits for its end.
    ///
    /// # Errors
    /// In words, if a pod or a volume is left, or the shutdown was cancelled.
    pub(crate) async fn request(&self, grace_period: Duration) -> Result<(), String> {
        self.until(|state| *state != State::Resuming).await;
        self.enter(State::Stopping(grace_period), |state| {
            matches!(state, State::Serving | State::Down(Err(_)))
        });
        match self.until(|state| !matches!(state, State::Stopping(_))).await {
            State::Down(outcome) => outcome,
            _ => Err("the shutdown was cancelled".to_owned()),
        }
    }

    /// Puts the node back into service, once the current stage of a shutdown has ended.
    pub(crate) async fn cancel(&self) {
        self.enter(State::Resuming, |state| *state != State::Serving);
        self.until(|state| *state != State::Resuming).await;
    }

    /// Carries out the requests, for ever.
    pub(crate) async fn run(self: Arc<Self>, sequence: Arc<Sequence>) {
        let is_cancelled = || *self.0.borrow() == State::Resuming;
        loop {
            let has_work = |state: &State| matches!(state, State::Stopping(_) | State::Resuming);
            if let State::Stopping(grace_period) = self.until(has_work).await {
                // Boxed, so that an idle task stays small.
                let outcome = Box::pin(sequence.shut_down(grace_period, &is_cancelled)).await;
                self.enter(State::Down(outcome), |state| *state != State::Resuming);
            } else {
                sequence.resume();
                self.0.send_replace(State::Serving);
            }
        }
    }

    fn enter(&self, next: State, only_from: fn(&State) -> bool) {
        self.0.send_modify(|state| {
            if only_from(state) {
                *state = next;
            }
        });
    }

    async fn until(&self, holds: fn(&State) -> bool) -> State {
        let mut states = self.0.subscribe();
        let state = states.wait_for(holds).await.expect("self has the sender");
        state.clone()
    }
}
