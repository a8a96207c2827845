//! [`Stalls`]: the leader's record of the members that answer, but do not take its log.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;

/// A shorter pause is no stall: it may be a slow flush, or an append that is repeated.
const STALL_MIN: Duration = Duration::from_secs(5);

/// The members that lack entries, by their numbers.
#[derive(Debug, Default)]
pub(crate) struct Stalls(BTreeMap<u64, Lagging>);

#[derive(Debug)]
struct Lagging {
    /// The number of entries that the member has acknowledged.
    matched: u64,
    /// The furthest that a snapshot has got since then. A transfer that fails again and again is no progress.
    snapshot_bytes: u64,
    progressed: Instant,
}

impl Stalls {
    /// Takes in the reachable members that lack entries, each with the number of entries that it has.
    pub(crate) fn observe(&mut self, behind: &[(u64, u64)], now: Instant) {
        self.0.retain(|id, _| behind.iter().any(|(other, _)| other == id));
        for &(id, matched) in behind {
            let fresh = || Lagging {
                matched,
                snapshot_bytes: 0,
                progressed: now,
            };
            let lagging = self.0.entry(id).or_insert_with(fresh);
            if matched > lagging.matched {
                *lagging = fresh();
            }
            lagging.matched = matched;
        }
    }

    /// Records that a member has written this much of a snapshot.
    pub(crate) fn observe_snapshot(&mut self, id: u64, bytes: u64, now: Instant) {
        if let Some(lagging) = self.0.get_mut(&id)
            && bytes > lagging.snapshot_bytes
        {
            lagging.snapshot_bytes = bytes;
            lagging.progressed = now;
        }
    }

    /// For how long a member has been behind without progress.
    pub(crate) fn of(&self, id: u64, now: Instant) -> Option<Duration> {
        let pause = now.saturating_duration_since(self.0.get(&id)?.progressed);
        (pause >= STALL_MIN).then_some(pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Copy, Debug)]
    enum Seen {
        Behind(u64),
        Snapshot(u64),
        /// Up to date, or unreachable.
        Absent,
    }
    use Seen::{Absent, Behind, Snapshot};

    /// The seconds of the stall after observations that are 3 s apart.
    fn stall(observations: &[Seen]) -> Option<u64> {
        let mut stalls = Stalls::default();
        let mut now = Instant::now();
        for seen in observations {
            now += Duration::from_secs(3);
            match *seen {
                Behind(matched) => stalls.observe(&[(2, matched)], now),
                Snapshot(bytes) => stalls.observe_snapshot(2, bytes, now),
                Absent => stalls.observe(&[], now),
            }
        }
        stalls.of(2, now).map(|stall| stall.as_secs())
    }

    #[test]
    fn a_member_is_stalled_while_it_lags_without_progress() {
        let table: [(&[Seen], _); _] = [
            (&[Behind(7), Behind(7)], None),
            (&[Behind(7), Behind(7), Behind(7)], Some(6)),
            (&[Behind(7), Behind(8), Behind(9)], None),
            (&[Behind(7), Behind(7), Behind(7), Absent], None),
            (&[Behind(7), Absent, Behind(7), Behind(7)], None),
            // A log that went backwards is no progress, but catching up from there is.
            (&[Behind(7), Behind(0), Behind(0)], Some(6)),
            (&[Behind(7), Behind(0), Behind(1)], None),
            (&[Behind(7), Snapshot(1), Snapshot(2), Snapshot(3)], None),
            (&[Behind(7), Snapshot(2), Snapshot(1), Snapshot(2)], Some(6)),
        ];
        for (observations, expected) in table {
            assert_eq!(stall(observations), expected, "{observations:?}");
        }
    }
}
