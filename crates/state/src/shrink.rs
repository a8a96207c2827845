//! Frees the memory of past changes. The state stays equal to what it was, so each replica may do this at any time.

use std::sync::Arc;

use crate::{HISTORY_EVENTS_MAX, Outcome, State};

/// The history that the smallest cluster keeps, in bytes.
const HISTORY_WEIGHT_MIN: u64 = 2 << 20;

/// The more objects, the more a watcher pays for listing again: from 3,072 on, the history never shrinks.
const HISTORY_WEIGHT_PER_OBJECT: u64 = 8 << 10;

impl State {
    /// Shortens the history in proportion to the number of objects. The changes after the revision `up_to` stay.
    pub fn shrink_history(&mut self, up_to: u64) {
        let weight = (self.len() as u64 * HISTORY_WEIGHT_PER_OBJECT).max(HISTORY_WEIGHT_MIN);
        self.history.trim(HISTORY_EVENTS_MAX, weight, up_to);
        self.parts.sweep();
    }

    /// Serializes the remembered answers that no longer share their objects with the state; returns how many.
    pub fn pack_answers(&mut self) -> usize {
        let is_stale = |outcome: &Outcome| {
            let Ok(applied) = outcome else { return true };
            let present = self.by_uid(&applied.object.meta().uid);
            // Decoding does not restore the definition of a custom kind.
            !applied.object.kind().is_custom()
                && present.is_none_or(|present| !Arc::ptr_eq(present, &applied.object))
        };
        let mut requests = self.requests.clone();
        let count = requests.pack(is_stale);
        self.requests = requests;
        count
    }
}
