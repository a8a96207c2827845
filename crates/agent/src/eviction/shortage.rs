//! A crossed eviction threshold, and its description.

use std::time::Duration;

use skep_agent_node::config::{Pressure, Signal};

/// What a pod's replacement takes by itself.
const GAIN_BYTES_MIN: u64 = 1 << 20;
const GAIN_INODES_MIN: u64 = 100;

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

impl Shortage {
    pub(super) fn is_of_disk(&self) -> bool {
        self.signal.pressure() == Pressure::Disk
    }

    pub(super) fn missing(&self) -> u64 {
        self.threshold.saturating_sub(self.available)
    }

    /// True below a fifth of the threshold: by default, with 98 % of a disk in use.
    pub(super) fn is_critical(&self) -> bool {
        self.available < self.threshold / 5
    }

    /// The least that a pod has to hold of a disk to be worth its eviction: a tenth of what is left.
    pub(super) fn gain_min(&self) -> u64 {
        let least = if self.signal.is_inodes() {
            GAIN_INODES_MIN
        } else {
            GAIN_BYTES_MIN
        };
        least.max(self.available / 10).max(self.threshold / 100)
    }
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
