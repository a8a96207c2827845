//! A crossed eviction threshold, and its description.

use std::time::Duration;

use skep_agent_node::config::Signal;

/// A crossed threshold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shortage {
    pub(super) signal: Signal,
    /// The required amount.
    pub(super) threshold: u64,
    /// The available amount.
    pub(super) available: u64,
    /// The termination grace period for the pod.
    pub(super) grace: Duration,
}

impl std::fmt::Display for Shortage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let shown = |amount| self.signal.shown(amount);
        write!(
            f,
            "{} fell to {}, below {}",
            self.signal,
            shown(self.available),
            shown(self.threshold)
        )
    }
}
