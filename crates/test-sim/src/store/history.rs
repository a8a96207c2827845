//! The history of the clients' calls and their results.

use tokio::time::Instant;

/// A client's call.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) what: What,
    pub(super) began: Instant,
    pub(super) ended: Instant,
    pub(super) came: Came,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum What {
    /// Creates an object with a unique name.
    Create(String),
    /// Sets a register to a unique value.
    Set { register: usize, value: u64 },
    /// Reads a register; its value, if the call succeeded.
    Get { register: usize, value: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Came {
    /// It took effect between its start and its end.
    Done,
    /// It had no effect, and never will.
    Refused,
    /// It may have taken effect, or may do so later.
    Unknown,
}

/// All calls of all clients.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub(super) calls: Vec<Call>,
}

impl History {
    /// Statistics.
    pub(super) fn told(&self) -> String {
        format!(
            "{} calls: {} done, {} refused, {} unknown",
            self.calls.len(),
            self.count(Came::Done),
            self.count(Came::Refused),
            self.count(Came::Unknown)
        )
    }

    fn count(&self, came: Came) -> usize {
        self.calls.iter().filter(|call| call.came == came).count()
    }
}
