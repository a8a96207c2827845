//! Collects the actions of a step, and when the next step is due.

use std::time::Duration;

use skep_agent_node::PodEvent;
use skep_api::Time;

use super::{Action, Observed, Work, backoff};

/// Collects actions; omits those in progress or in backoff.
pub(super) struct Plan<'a> {
    observed: &'a Observed,
    now: Time,
    actions: Vec<Action>,
    again_at: Option<Time>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(observed: &'a Observed, now: Time) -> Self {
        Self {
            observed,
            now,
            actions: Vec::new(),
            again_at: None,
        }
    }

    /// Plans an action unless it is in progress or in backoff; true if it is planned.
    pub(super) fn act(&mut self, action: Action) -> bool {
        if let Some(work) = action.work()
            && !self.is_free(&work)
        {
            return false;
        }
        self.actions.push(action);
        true
    }

    /// Plans an action even if one for the same object is in progress.
    pub(super) fn force(&mut self, action: Action) {
        self.actions.push(action);
    }

    /// Plans an event.
    pub(super) fn emit_event(
        &mut self,
        container: &str,
        warning: bool,
        reason: &'static str,
        message: String,
    ) {
        self.actions.push(Action::EmitEvent(PodEvent {
            container: container.to_owned(),
            warning,
            reason,
            message,
        }));
    }

    /// Requests another step at that time.
    pub(super) fn requeue_at(&mut self, at: Time) {
        if at > self.now {
            self.again_at = Some(self.again_at.map_or(at, |known| known.min(at)));
        }
    }

    /// The actions, and the time until the next step.
    pub(super) fn finish(self) -> (Vec<Action>, Option<Duration>) {
        (self.actions, self.again_at.map(|at| at.since(self.now)))
    }

    fn is_free(&mut self, work: &Work) -> bool {
        if self.observed.working.contains(work) {
            return false;
        }
        let Some(failure) = self.observed.failed.get(work) else {
            return true;
        };
        let again = backoff::until(failure.at, backoff::retry(work, failure), self.now);
        self.requeue_at(again);
        again <= self.now
    }
}
