//! [`Transaction`]: the result of an autoscaler.

use skep_state::{Change, Verb};

use crate::EventNote;

/// Changes that are applied together or not at all, and the events to record once they are.
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    /// In the order of application.
    pub changes: Vec<Change>,
    /// Recorded apart from the changes, so that a conflict on an event cannot hold them up.
    pub events: Vec<EventNote>,
}

impl Transaction {
    /// The one change to propose, if any, and the events.
    pub fn into_parts(self) -> (Option<Change>, Vec<EventNote>) {
        let change = (!self.changes.is_empty()).then(|| Change::new(Verb::All(self.changes)));
        (change, self.events)
    }
}

impl From<Change> for Transaction {
    fn from(change: Change) -> Self {
        Self {
            changes: vec![change],
            events: Vec::new(),
        }
    }
}
