//! A bounded history of recent changes, for watches.

use std::sync::Arc;

use imbl::OrdMap;
use skep_api::{Author, Kind, Object, ObjectKey, Time};

/// The most events in the history.
pub const HISTORY_EVENTS_MAX: usize = 12_000;

/// The most memory that the history may take, in bytes: its objects as JSON, plus the overhead of each event.
pub const HISTORY_WEIGHT_MAX: u64 = 24 * 1024 * 1024;

/// One change of one object.
#[derive(Clone, Debug, PartialEq)]
pub struct StateEvent {
    /// The revision of the change.
    pub revision: u64,
    /// The object's kind.
    pub kind: Kind,
    /// The object's namespace and name.
    pub key: Arc<ObjectKey>,
    /// The previous version; `None` if the object was created.
    pub before: Option<Arc<Object>>,
    /// The new version; `None` if the object was removed.
    pub after: Option<Arc<Object>>,
    /// The time of the change's entry in the log.
    pub time: Time,
    /// The client that made the change; `None` for controllers and agents.
    pub author: Option<Arc<Author>>,
}

/// The history no longer contains the changes after the requested revision: list again, and watch from there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the history begins after revision {oldest}: list again and watch from the list's revision")]
pub struct Compacted {
    /// The oldest revision that can be watched from.
    pub oldest: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    /// The time of the entry that is being applied.
    pub(crate) now: Time,
    /// The author of the change that is being applied.
    pub(crate) author: Option<Arc<Author>>,
    events: OrdMap<u64, HistoryEntry>,
    /// `events` has every change after this revision.
    oldest: u64,
    weight: u64,
}

#[derive(Clone, Debug)]
struct HistoryEntry {
    event: Arc<StateEvent>,
    weight: u32,
}

impl History {
    /// An empty history that begins after `revision`.
    pub(crate) fn after(revision: u64) -> Self {
        Self {
            oldest: revision,
            ..Self::default()
        }
    }

    pub(crate) fn push(&mut self, event: StateEvent, weight: u32) {
        self.weight += u64::from(weight);
        self.events.insert(
            event.revision,
            HistoryEntry {
                event: Arc::new(event),
                weight,
            },
        );
        self.trim(HISTORY_EVENTS_MAX, HISTORY_WEIGHT_MAX, u64::MAX);
    }

    pub(crate) fn since(&self, revision: u64) -> Result<impl Iterator<Item = &Arc<StateEvent>>, Compacted> {
        if revision < self.oldest {
            return Err(Compacted { oldest: self.oldest });
        }
        Ok(self
            .events
            .range(revision.saturating_add(1)..)
            .map(|(_, kept)| &kept.event))
    }

    /// Drops the oldest events beyond these limits, but none after the revision `up_to`.
    pub(crate) fn trim(&mut self, events_max: usize, weight_max: u64, up_to: u64) {
        while self.events.len() > events_max || (self.weight > weight_max && self.events.len() > 1) {
            let Some(first) = self
                .events
                .get_min()
                .map(|(revision, _)| *revision)
                .filter(|first| *first <= up_to)
            else {
                return;
            };
            if let Some(kept) = self.events.remove(&first) {
                self.weight -= u64::from(kept.weight);
            }
            self.oldest = first;
        }
    }
}
