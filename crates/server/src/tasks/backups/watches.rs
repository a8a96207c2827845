//! [`Watches`]: how long this server has watched each schedule since its last backup, by the monotonic clock.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use skep_sys::Locked;
use tokio::time::Instant;

pub(crate) struct Watches {
    started: Instant,
    /// By the schedule's name.
    made: Mutex<BTreeMap<String, Instant>>,
}

impl Default for Watches {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            made: Mutex::default(),
        }
    }
}

impl Watches {
    /// Reads the schedule's watch, and starts it again.
    pub(super) fn lap(&self, schedule: &str) -> Duration {
        let before = self.made.locked().insert(schedule.to_owned(), Instant::now());
        before.unwrap_or(self.started).elapsed()
    }
}
