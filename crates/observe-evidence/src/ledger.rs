//! [`Ledger`]: the latest word of each part of a daemon.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::Time;
use skep_proto::{Evidence, Fault, Part};
use skep_sys::Locked;
use tokio::{sync::Notify, time::Instant};

/// The most faults in one [`Evidence`]; those of the parts that come first in [`Part`] are kept.
pub const FAULTS_MAX: usize = 32;

const TEXT_BYTES_MAX: usize = 300;

/// The latest word of each part of a daemon. Clones share the entries.
#[derive(Clone, Default)]
pub struct Ledger(Arc<Shared>);

/// Speaks for one part. Dropping it takes the part off the ledger.
#[must_use = "the part leaves the ledger with its witness"]
pub struct Witness {
    ledger: Ledger,
    id: u64,
}

#[derive(Default)]
struct Shared {
    entries: Mutex<BTreeMap<u64, Entry>>,
    changed: Notify,
}

struct Entry {
    part: Part,
    name: String,
    within: Duration,
    /// The last success, or the entry's creation.
    worked: Instant,
    /// Since when the part fails, and its latest reason.
    failure: Option<(Instant, String)>,
}

impl Ledger {
    /// Enters a part. It is a fault whenever it has not been seen to work for `within`, counted from now at first.
    pub fn witness(&self, part: Part, name: impl Into<String>, within: Duration) -> Witness {
        let entry = Entry {
            part,
            name: name.into(),
            within,
            worked: Instant::now(),
            failure: None,
        };
        let mut entries = self.0.entries.locked();
        let id = entries.last_key_value().map_or(0, |(id, _)| id + 1);
        entries.insert(id, entry);
        Witness {
            ledger: self.clone(),
            id,
        }
    }

    /// The present evidence, stamped with the machine's clock.
    pub fn evidence(&self, now: Time) -> Evidence {
        let entries = self.0.entries.locked();
        let mut faults = Vec::from_iter(entries.values().filter_map(Entry::fault));
        faults.sort_by_key(|fault| fault.part);
        bounded(Evidence {
            time_millis: now.as_millis(),
            working: u32::try_from(entries.len() - faults.len()).unwrap_or(u32::MAX),
            faults,
        })
    }

    /// Returns when a part has begun to fail, or is no longer a fault. Silence wakes nobody. For one waiter.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }
}

impl Witness {
    /// The part has just done its job.
    pub fn works(&self) {
        self.change(|entry| {
            if entry.fault().is_some() {
                tracing::info!(part = entry.part.as_str_name(), name = entry.name, "works again");
            }
            entry.worked = Instant::now();
            entry.failure = None;
        });
    }

    /// The part has failed, which is a fault at once. After an error that may pass, say nothing: the deadline then decides.
    ///
    /// `why` completes "PART: …", and is shown to everybody who may run `skep status`.
    pub fn fails(&self, why: impl fmt::Display) {
        let why = why.to_string();
        self.change(|entry| {
            let since = entry.failure.take().map_or_else(
                || {
                    tracing::warn!(part = entry.part.as_str_name(), name = entry.name, why, "fails");
                    Instant::now()
                },
                |(since, _)| since,
            );
            entry.failure = Some((since, why));
        });
    }

    fn change(&self, change: impl FnOnce(&mut Entry)) {
        let mut entries = self.ledger.0.entries.locked();
        let entry = entries
            .get_mut(&self.id)
            .expect("only its witness removes an entry");
        let was_faulty = entry.fault().is_some();
        change(entry);
        if entry.fault().is_some() != was_faulty {
            self.ledger.0.changed.notify_one();
        }
    }
}

impl Drop for Witness {
    fn drop(&mut self) {
        let entry = self.ledger.0.entries.locked().remove(&self.id);
        if entry.is_some_and(|entry| entry.fault().is_some()) {
            self.ledger.0.changed.notify_one();
        }
    }
}

impl Entry {
    fn fault(&self) -> Option<Fault> {
        let (since, why) = match &self.failure {
            Some((since, why)) => (*since, why.clone()),
            None if self.worked.elapsed() > self.within => (self.worked, String::new()),
            None => return None,
        };
        Some(Fault {
            part: self.part.into(),
            name: self.name.clone(),
            why,
            for_millis: u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX),
        })
    }
}

/// Cuts evidence to the size that a server keeps for one machine.
pub fn bounded(mut evidence: Evidence) -> Evidence {
    evidence.faults.truncate(FAULTS_MAX);
    evidence.faults.shrink_to_fit();
    for fault in &mut evidence.faults {
        for text in [&mut fault.name, &mut fault.why] {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
            text.shrink_to_fit();
        }
    }
    evidence
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, timeout};

    use super::*;

    const WITHIN: Duration = Duration::from_secs(30);

    fn faults(ledger: &Ledger) -> Vec<(Part, String, u64)> {
        let faults = ledger.evidence(Time::from_secs(0)).faults.into_iter();
        Vec::from_iter(faults.map(|fault| (fault.part(), fault.why, fault.for_millis / 1000)))
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_part_becomes_a_fault_by_itself() {
        let ledger = Ledger::default();
        let engine = ledger.witness(Part::Engine, "", WITHIN);
        advance(WITHIN).await;
        engine.works();
        advance(WITHIN).await;
        assert_eq!(faults(&ledger), []);
        advance(WITHIN).await;
        assert_eq!(faults(&ledger), [(Part::Engine, String::new(), 60)]);
        engine.works();
        assert_eq!(ledger.evidence(Time::from_secs(0)).working, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_keeps_its_start_and_takes_the_latest_reason() {
        let ledger = Ledger::default();
        let disk = ledger.witness(Part::Disk, "/srv", WITHIN);
        disk.fails("it is full");
        ledger.changed().await;
        advance(WITHIN).await;
        disk.fails("it is read-only");
        assert_eq!(faults(&ledger), [(Part::Disk, "it is read-only".to_owned(), 30)]);
        assert!(timeout(WITHIN, ledger.changed()).await.is_err());
        drop(disk);
        ledger.changed().await;
        assert_eq!(faults(&ledger), []);
    }

    #[tokio::test]
    async fn many_faults_and_long_texts_are_cut_with_causes_first() {
        let ledger = Ledger::default();
        let parts = [Part::Peer; 100].into_iter().chain([Part::Engine]);
        let witnesses = Vec::from_iter(parts.map(|part| ledger.witness(part, "", WITHIN)));
        witnesses.iter().for_each(|one| one.fails("é".repeat(1000)));
        let faults = faults(&ledger);
        assert_eq!(faults.len(), FAULTS_MAX);
        assert_eq!((faults[0].0, faults[0].1.len()), (Part::Engine, TEXT_BYTES_MAX));
    }
}
