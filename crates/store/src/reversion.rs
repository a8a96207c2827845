//! Guards for a server whose log went backwards, as after its disk was restored from an image.
//!
//! The leader sends such a server the entries again. Until it has them, Raft's election rule does not hold: the server compares a
//! candidate with a log that lacks entries which it has acknowledged. [`CommitFloor`] restores the rule from the first message of a
//! leader on. Before that message, a server cannot tell a restored disk from a restart.

use std::sync::Mutex;

use skep_sys::Locked;

use crate::{raft::LogId, store::Inner};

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

impl Inner {
    /// Refuses the log and the elections of others while this server leads as the only voter. Then its directory is from before they
    /// joined, and it has committed entries of its own in the place of theirs: neither log may replace the other.
    pub(crate) fn check_not_forked(&self, from: u64) -> Result<(), String> {
        let is_alone = {
            let view = self.view.borrow();
            view.leads && view.voters().count() == 1
        };
        if !is_alone || self.shared.was_removed(from) {
            return Ok(());
        }
        let why = format!(
            "the directory of server {} is from before server {from} joined: move `server` and `member.json` out of its data directory, and join again",
            self.config.member.id
        );
        self.fork_reported.call_once(|| tracing::error!("{why}"));
        Err(why)
    }
}
