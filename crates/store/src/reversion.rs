//! Guards for a server whose log went backwards, as after its disk was restored from an image.
//!
//! The leader sends such a server the entries again. Until it has them, Raft's election rule does not hold: the server compares a
//! candidate with a log that lacks entries which it has acknowledged. [`CommitFloor`] restores the rule from the first message of a
//! leader on. Before that message, a server cannot tell a restored disk from a restart.

use std::sync::Mutex;

use skep_sys::Locked;

use crate::raft::LogId;

/// The last entry that a leader has reported as committed. A candidate without it must not win, and cannot while no log has gone
/// backwards: so refusing it delays no election.
#[derive(Debug, Default)]
pub(crate) struct CommitFloor(Mutex<Option<LogId>>);

impl CommitFloor {
    pub(crate) fn raise(&self, committed: Option<LogId>) {
        let mut floor = self.0.locked();
        *floor = committed.max(*floor);
    }

    /// Checks the last entry of a candidate, which may be this server.
    pub(crate) fn check_candidate(&self, last: Option<LogId>) -> Result<(), String> {
        if last < *self.0.locked() {
            return Err("the candidate lacks committed entries".to_owned());
        }
        Ok(())
    }
}
