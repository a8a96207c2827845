//! Pagination: all pages of a list show the same state.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use skep_api::{ObjectKey, Time};
use skep_state::State;
use skep_sys::Locked;
use tokio::time::{Instant, sleep_until};

use crate::failure::Failure;

const STATES_MAX: usize = 16;
const KEPT_FOR: Duration = Duration::from_secs(300);

/// States kept for lists in progress. A clone of a state is cheap; number and age are bounded.
#[derive(Default)]
pub(crate) struct Pages(Arc<States>);

/// Each state with the time of its last page, the oldest first.
type States = Mutex<VecDeque<(Instant, State)>>;

/// The position of the next page, encoded in the continue token.
#[derive(Serialize, Deserialize)]
pub(crate) struct Continue {
    /// Revision of the listed state; `None` for the rest of an expired list, which shows the newest state.
    pub revision: Option<u64>,
    /// The last object of the previous page.
    pub after: ObjectKey,
    /// When the previous page was read; released servers do not record it.
    pub issued: Option<Time>,
}

impl Pages {
    /// Keeps a state for further pages.
    pub(crate) fn keep(&self, state: &State) {
        let mut states = self.0.locked();
        if states.is_empty() {
            tokio::spawn(expire(Arc::downgrade(&self.0)));
        }
        states.retain(|(_, other)| other.revision() != state.revision());
        if states.len() >= STATES_MAX {
            states.pop_front();
        }
        states.push_back((Instant::now(), state.clone()));
    }

    /// The state with which a list began, if this server still has it.
    pub(crate) fn state(&self, revision: u64) -> Option<State> {
        let states = self.0.locked();
        states
            .iter()
            .find(|(_, state)| state.revision() == revision)
            .map(|(_, state)| state.clone())
    }
}

impl Continue {
    /// Whether the client has paused for so long that its list should no longer hold a past state.
    pub(crate) fn has_lapsed(&self, now: Time) -> bool {
        self.issued.is_some_and(|issued| now.since(issued) > KEPT_FOR)
    }

    /// Encodes the continue token.
    pub(crate) fn encode(&self) -> String {
        let json = serde_json::to_vec(self).expect("a revision and a key are JSON");
        BASE64_URL_SAFE_NO_PAD.encode(json)
    }

    /// Decodes a continue token; `None` for a list from the start.
    pub(crate) fn decode(token: &str) -> Result<Option<Self>, Failure> {
        if token.is_empty() {
            return Ok(None);
        }
        let json = BASE64_URL_SAFE_NO_PAD.decode(token).ok();
        let read = json.and_then(|json| serde_json::from_slice(&json).ok());
        read.map(Some)
            .ok_or_else(|| Failure::BadRequest("continue: is not a token of this server".to_owned()))
    }
}

/// Drops the states as they expire, since each holds the objects that were deleted after it. Ends with the last one.
async fn expire(states: Weak<States>) {
    while let Some(next) = states.upgrade().and_then(|states| drop_expired(&states)) {
        sleep_until(next).await;
    }
}

/// Returns when the next state expires.
fn drop_expired(states: &States) -> Option<Instant> {
    let mut states = states.locked();
    states.retain(|(kept, _)| kept.elapsed() < KEPT_FOR);
    states.front().map(|(kept, _)| *kept + KEPT_FOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_state_is_dropped_without_a_further_list() {
        let pages = Pages::default();
        let state = State::default();
        for _ in 0..2 {
            pages.keep(&state);
            tokio::time::sleep(KEPT_FOR / 2).await;
            assert!(pages.state(state.revision()).is_some());
            tokio::time::sleep(KEPT_FOR).await;
            assert!(pages.0.locked().is_empty());
        }
    }
}
