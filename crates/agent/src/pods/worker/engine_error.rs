//! Reports the engine's errors for a pod: an event at the first one, and a message in the node's condition while they last.

use skep_agent_node::PodEvent;

use super::{
    outcome::{Outcome, is_same},
    task::Worker,
};
use crate::pods::lifecycle::Work;

impl Worker {
    /// Reports an error of the engine once: retries go on every few seconds, and most fail with the same message.
    pub(super) fn report_engine_error(&self, outcome: &Outcome) {
        let (Some(work), Some(problem)) = (&outcome.work, &outcome.failure) else {
            return;
        };
        let known = self.observed.failed.get(work);
        let is_known = known.is_some_and(|known| known.engine && is_same(&known.message, &problem.message));
        if !problem.engine || is_known {
            return;
        }
        let (container, reason, message) = match work {
            Work::Start(name) | Work::Image(name) => {
                (name.clone(), "Failed", format!("Error: {}", problem.message))
            }
            Work::Holder => {
                let message = format!("Failed to create pod sandbox: {}", problem.message);
                (String::new(), problem.reason, message)
            }
            _ => return,
        };
        let event = PodEvent {
            container,
            warning: true,
            reason,
            message,
        };
        self.handles.events.pod(&self.desired.pod, event);
    }

    /// Publishes the engine's current error for this pod in the node's condition.
    pub(super) fn publish_engine_error(&self) {
        let starts = self.observed.failed.iter().filter(|(work, failure)| {
            failure.engine && matches!(work, Work::Start(_) | Work::Image(_) | Work::Holder)
        });
        let words = starts.map(|(_, failure)| failure.message.clone()).next();
        self.handles
            .health
            .set_engine_error(&self.desired.pod.metadata.uid, words);
    }
}
