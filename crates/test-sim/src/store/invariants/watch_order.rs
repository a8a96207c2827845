//! A watcher sees every change once and in order, also when it continues on another server. If the history was compacted,
//! it lists again and continues from there.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use skep_test_net::{Running, Servers};
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use crate::{mutant::Mutant, random, store::Shared, trace::note, world::until};

const WATCHERS: u64 = 3;

/// The observed changes: the changed object by revision.
#[derive(Debug, Default)]
pub(in crate::store) struct ObservedChanges {
    changes: BTreeMap<u64, String>,
    /// The last observed revision.
    upto: u64,
    /// How often it had to list again.
    lists: u32,
}

pub(in crate::store) fn observe(
    servers: &Shared,
    from: u64,
    stop: &Arc<AtomicBool>,
) -> Vec<JoinHandle<ObservedChanges>> {
    (0..WATCHERS)
        .map(|number| tokio::spawn(watch(number, servers.clone(), from, stop.clone())))
        .collect()
}

pub(in crate::store) async fn check(
    watchers: Vec<JoinHandle<ObservedChanges>>,
    servers: &Servers,
    from: u64,
    summary: &str,
) {
    let mut all = Vec::new();
    for watcher in watchers {
        all.push(watcher.await.unwrap());
    }
    agree(all, from, summary);
    let last = servers.stores()[0].state().revision();
    until("every server reports the last change", async || {
        servers
            .stores()
            .iter()
            .all(|store| *store.revisions().borrow() == last)
    })
    .await;
}

/// All watchers have seen the same changes after a revision.
fn agree(watchers: impl IntoIterator<Item = ObservedChanges>, from: u64, summary: &str) {
    let mut all: BTreeMap<u64, String> = BTreeMap::new();
    for seen in watchers {
        assert!(seen.upto > from, "a watcher saw nothing; {summary}");
        if seen.lists == 0 {
            let revisions: Vec<u64> = seen.changes.keys().copied().collect();
            assert_eq!(revisions, (from + 1..=seen.upto).collect::<Vec<_>>(), "{summary}");
        }
        for (revision, change) in seen.changes {
            let other = all.entry(revision).or_insert_with(|| change.clone());
            assert_eq!(
                *other, change,
                "two watchers saw another change {revision}; {summary}"
            );
        }
    }
}

async fn watch(number: u64, servers: Shared, from: u64, stop: Arc<AtomicBool>) -> ObservedChanges {
    let mut seen = ObservedChanges {
        upto: from,
        ..ObservedChanges::default()
    };
    while !stop.load(Relaxed) {
        let running = servers.read().await.running();
        let Some(server) = random::choose(&running) else {
            sleep(Duration::from_millis(5)).await;
            continue;
        };
        drop(running);
        let a_while = Duration::from_millis(random::range(20..600));
        timeout(a_while, seen.follow(&server)).await.ok();
        note!(
            "watcher {number} at {} has seen {}",
            server.store.server_id(),
            seen.upto
        );
    }
    seen
}

impl ObservedChanges {
    /// Follows a server until stopped. Events of a crashed server are ignored.
    async fn follow(&mut self, Running { store, alive }: &Running) {
        if !alive.is() {
            return;
        }
        let Ok(mut watch) = store.watch(self.upto) else {
            let listed = store.state().revision();
            assert!(listed > self.upto, "the watch expired, and there is nothing new");
            (self.upto, self.lists) = (listed, self.lists + 1);
            return;
        };
        while let Ok(events) = watch.next().await {
            if !alive.is() {
                return;
            }
            for event in events {
                if Mutant::LostEvents.is_selected() && random::permille(5) {
                    continue;
                }
                self.record(event.revision, event.key.to_string());
            }
        }
    }

    /// # Panics
    /// If this is not the next revision.
    fn record(&mut self, revision: u64, key: String) {
        let next = self.upto + 1;
        assert_eq!(revision, next, "a change was skipped or delivered twice");
        self.upto = revision;
        self.changes.insert(revision, key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saw(changes: &[(u64, &str)]) -> ObservedChanges {
        let mut seen = ObservedChanges::default();
        for (revision, key) in changes {
            seen.record(*revision, (*key).to_owned());
        }
        seen
    }

    #[test]
    fn watchers_that_agree_are_fine() {
        agree([saw(&[(1, "a"), (2, "b")]), saw(&[(1, "a")])], 0, "");
    }

    #[test]
    #[should_panic(expected = "a change was skipped or delivered twice")]
    fn a_change_that_was_skipped_is_noticed() {
        saw(&[(1, "a"), (3, "c")]);
    }

    #[test]
    #[should_panic(expected = "a change was skipped or delivered twice")]
    fn a_change_that_was_delivered_twice_is_noticed() {
        saw(&[(1, "a"), (1, "a")]);
    }

    #[test]
    #[should_panic(expected = "a watcher saw nothing")]
    fn a_watcher_that_saw_nothing_is_noticed() {
        agree([saw(&[])], 0, "");
    }

    #[test]
    #[should_panic(expected = "two watchers saw another change 2")]
    fn conflicting_events_for_the_same_change_are_noticed() {
        agree([saw(&[(1, "a"), (2, "b")]), saw(&[(1, "a"), (2, "c")])], 0, "");
    }

    #[test]
    #[should_panic(expected = "left: [2]")]
    fn changes_that_are_missing_at_the_end_are_noticed() {
        let mut seen = saw(&[(1, "a"), (2, "b")]);
        seen.changes.remove(&1);
        agree([seen], 0, "");
    }
}
