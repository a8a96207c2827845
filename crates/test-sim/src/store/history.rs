//! The history of the clients' calls and their results.

use tokio::time::Instant;

/// A client's call.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) operation: Operation,
    pub(super) began: Instant,
    pub(super) ended: Instant,
    pub(super) outcome: CallOutcome,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    /// Creates an object with a unique name.
    Create(String),
    /// Sets a register to a unique value.
    Set { register: usize, value: u64 },
    /// Reads a register; its value, if the call succeeded.
    Get { register: usize, value: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallOutcome {
    /// The call took effect between its start and its end.
    Done,
    /// The call had no effect, and never will.
    Refused,
    /// The call may have taken effect, or may do so later.
    Unknown,
}

/// All calls of all clients.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub(super) calls: Vec<Call>,
}

impl History {
    /// Statistics.
    pub(super) fn summary(&self) -> String {
        format!(
            "{} calls: {} done, {} refused, {} unknown",
            self.calls.len(),
            self.count(CallOutcome::Done),
            self.count(CallOutcome::Refused),
            self.count(CallOutcome::Unknown)
        )
    }

    fn count(&self, outcome: CallOutcome) -> usize {
        self.calls.iter().filter(|call| call.outcome == outcome).count()
    }
}
