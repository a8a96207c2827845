//! A batch of changes for one log entry, with the origin of each.

use skep_api::ObjectKey;
use skep_state::{Change, Refusal};

use super::{placement::Placement, queue::Work};
use crate::EventNote;

/// The origin of a change.
#[derive(Clone, Debug)]
pub enum Origin {
    /// A controller's key.
    Work(Work),
    /// The scheduler's decision for the pod with this uid.
    Placement(ObjectKey, String),
    /// An event; nobody waits for its result.
    Note,
}

/// The result of a change.
#[derive(Clone, Copy, Debug)]
pub enum WriteOutcome<'a> {
    /// The change was applied.
    Accepted,
    /// The change was refused.
    Refused(&'a Refusal),
    /// The change did not reach the log, or its result is unknown.
    NotWritten,
}

/// The changes to write, with the origin of each.
#[derive(Debug, Default)]
pub struct Draft {
    /// In the order of application. New objects may lack uid, name and creation time.
    pub changes: Vec<Change>,
    /// One for each change.
    pub origins: Vec<Origin>,
    pub(super) notes: Vec<EventNote>,
}

impl Draft {
    /// True if there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub(super) fn add_work(&mut self, work: &Work, changes: Vec<Change>, notes: Vec<EventNote>) {
        self.origins
            .extend(changes.iter().map(|_| Origin::Work(work.clone())));
        self.changes.extend(changes);
        self.notes.extend(notes);
    }

    pub(super) fn add_placement(&mut self, placement: Placement) {
        let Placement {
            pod,
            uid,
            marks,
            changes,
            notes,
            ..
        } = placement;
        self.add_record(marks);
        let origin = |_: &Change| Origin::Placement(pod.clone(), uid.clone());
        self.origins.extend(changes.iter().map(origin));
        self.changes.extend(changes);
        self.notes.extend(notes);
    }

    pub(super) fn add_record(&mut self, changes: Vec<Change>) {
        self.origins.extend(changes.iter().map(|_| Origin::Note));
        self.changes.extend(changes);
    }
}
