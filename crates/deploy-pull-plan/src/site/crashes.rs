//! [`Crashes`]: counts the restarts of a release's containers.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// An older crash no longer counts.
const WINDOW: Duration = Duration::from_hours(24);

/// Bounds the memory for one container.
const COUNT_MAX: usize = 100;

/// Counts from the moment when the release was first healthy: a container may fail while it waits for its database.
#[derive(Debug, Default)]
pub struct Crashes {
    release: String,
    has_been_healthy: bool,
    /// The last restart count of each container, and the times of the restarts that count.
    containers: BTreeMap<String, (i32, Vec<Instant>)>,
}

/// One container at one moment.
#[derive(Clone, Debug)]
pub struct Restarts {
    /// Unique to its pod.
    pub id: String,
    /// As in its status.
    pub count: i32,
    /// True if its last run has ended with its machine.
    pub is_of_reboot: bool,
}

impl Crashes {
    /// Returns the most crashes of one container, or of one that has since been replaced. Another `release` begins a new count.
    pub fn observe(
        &mut self,
        release: &str,
        is_healthy: bool,
        containers: Vec<Restarts>,
        now: Instant,
    ) -> usize {
        if self.release != release {
            *self = Self {
                release: release.to_owned(),
                ..Self::default()
            };
        }
        let mut gone = std::mem::take(&mut self.containers);
        for Restarts {
            id,
            count,
            is_of_reboot,
        } in containers
        {
            let (known, mut times) = gone.remove(&id).unwrap_or_default();
            if self.has_been_healthy && !is_of_reboot {
                times.extend((known..count).take(COUNT_MAX).map(|_| now));
                times.drain(..times.len().saturating_sub(COUNT_MAX));
            }
            self.containers.insert(id, (count, times));
        }
        self.containers
            .extend(gone.into_iter().filter(|(_, (_, times))| !times.is_empty()));
        self.has_been_healthy |= is_healthy;
        let counts = self.containers.values_mut().map(|(_, times)| {
            times.retain(|time| now.saturating_duration_since(*time) < WINDOW);
            times.len()
        });
        counts.max().unwrap_or(0)
    }
}
