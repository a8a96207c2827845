//! Decides when to take snapshots, and purges log entries that no retained snapshot needs.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use tokio::time::{Instant, sleep_until};

use crate::{log::Log, machine::Raft, snapshot::Snapshots};

/// Timeout of a snapshot, and delay after a failed one.
const RETRY_AFTER: Duration = Duration::from_secs(30);

/// Minimum interval between snapshots while the log is short enough for a quick restart. Under thousands of writes a second
/// the log fills at once, and constant snapshots would take a large share of the processors.
const REST: Duration = Duration::from_secs(10);

/// Snapshots are expensive for a large state: the next one is taken once the log has grown by this many times the size of
/// the last one (compressed).
const SNAPSHOT_TIMES: u64 = 3;

/// The log has to be replayed at the next start, so its growth is limited to this many times that of a small cluster.
const SHARE_MAX: u64 = 4;

/// The task that takes snapshots and purges the log.
pub(crate) struct Compactor {
    pub(crate) raft: Raft,
    pub(crate) log: Log,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) entries_max: u64,
    pub(crate) bytes_max: u64,
}

impl Compactor {
    /// Runs until the consensus library stops.
    pub(crate) async fn run(self) {
        let mut attempts = self.snapshots.attempts();
        let mut calendar = SnapshotSchedule::new();
        let mut covered = None;
        loop {
            if self.wanted(calendar).is_some_and(|when| Instant::now() >= when) {
                // The consensus library silently ignores requests that it considers unnecessary: ask again later in any
                // case.
                calendar.requested();
                covered = Some(self.grown_by());
                if self.raft.trigger().snapshot().await.is_err() {
                    return;
                }
            }
            let wanted = self.wanted(calendar);
            let due = async {
                match wanted {
                    Some(when) => sleep_until(when).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = self.log.growth().grown.notified() => {}
                () = due => {}
                changed = attempts.changed() => {
                    let taken = attempts.borrow_and_update().result.as_ref().is_some_and(Result::is_ok);
                    if changed.is_err() {
                        return;
                    }
                    if taken {
                        if self.tidy(covered.take()).await.is_err() {
                            return;
                        }
                        calendar.taken();
                    }
                }
            }
        }
    }

    /// Purges the log after a snapshot. `covered` is the part of the log's growth that the snapshot includes; `None` means
    /// all of it.
    async fn tidy(&self, covered: Option<(u64, u64)>) -> Result<(), ()> {
        let growth = self.log.growth();
        let (entries, bytes) = covered.unwrap_or_else(|| self.grown_by());
        growth.entries.fetch_sub(entries, Relaxed);
        growth.bytes.fetch_sub(bytes, Relaxed);
        match self.snapshots.oldest_kept() {
            Some(upto) => self.raft.trigger().purge_log(upto).await.map_err(drop),
            None => Ok(()),
        }
    }

    /// When the next snapshot is due, if any.
    fn wanted(&self, calendar: SnapshotSchedule) -> Option<Instant> {
        if self.has_grown(SHARE_MAX) {
            Some(calendar.not_before)
        } else {
            self.has_grown(self.share()).then_some(calendar.at_leisure)
        }
    }

    /// The entries and bytes logged since the last snapshot.
    fn grown_by(&self) -> (u64, u64) {
        let growth = self.log.growth();
        (growth.entries.load(Relaxed), growth.bytes.load(Relaxed))
    }

    /// True if the log has grown by `share` times the limit of a small cluster.
    fn has_grown(&self, share: u64) -> bool {
        let (entries, bytes) = self.grown_by();
        entries >= self.entries_max * share || bytes >= self.bytes_max * share
    }

    /// The log's limit as a multiple of that of a small cluster.
    fn share(&self) -> u64 {
        let bytes = self.snapshots.newest().map_or(0, |(_, info)| info.bytes);
        (bytes * SNAPSHOT_TIMES / self.bytes_max.max(1)).clamp(1, SHARE_MAX)
    }
}

/// The earliest times for the next snapshot.
#[derive(Clone, Copy, Debug)]
struct SnapshotSchedule {
    /// If the log has become too long.
    not_before: Instant,
    /// If the log has merely grown.
    at_leisure: Instant,
}

impl SnapshotSchedule {
    fn new() -> Self {
        let now = Instant::now();
        Self {
            not_before: now,
            at_leisure: now,
        }
    }

    fn requested(&mut self) {
        self.not_before = Instant::now() + RETRY_AFTER;
        self.at_leisure = self.not_before;
    }

    fn taken(&mut self) {
        self.not_before = Instant::now();
        self.at_leisure = self.not_before + REST;
    }
}
