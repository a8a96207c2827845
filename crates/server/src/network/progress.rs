//! Which nodes have the network's rules of which revision, and when all that answer have them.
//!
//! A node that is silent or slow is waited for a while, and then not any more until it has caught up. Other servers count as nodes:
//! each answers for those that are connected to it.

use std::{
    collections::{BTreeMap, VecDeque},
    future::pending,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use futures::future::Either;
use skep_sys::Locked;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};

/// So long a node, or another server, is waited for.
pub(super) const ACK_TIMEOUT: Duration = Duration::from_secs(2);

/// The revisions that the nodes have applied.
#[derive(Clone, Default)]
pub(crate) struct Progress(Arc<Shared>);

#[derive(Default)]
struct Shared {
    tracker: Mutex<Tracker>,
    /// Counts what happens to `tracker`.
    happened: watch::Sender<u64>,
    /// The revision of the last update.
    published: watch::Sender<u64>,
    settled: watch::Sender<u64>,
}

#[derive(Default)]
struct Tracker {
    next: u64,
    followers: BTreeMap<u64, NodeProgress>,
    /// The revisions of updates, and when they were published, oldest first.
    published: VecDeque<(u64, Instant)>,
    /// The last of them that is so old that nobody is waited for.
    overdue: u64,
    /// The revision that this server has taken in.
    reached: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FollowerKind {
    Node,
    Server,
}

struct NodeProgress {
    kind: FollowerKind,
    since: Instant,
    /// `None` before the first acknowledgement.
    applied: Option<u64>,
}

/// A node or server that acknowledges revisions; no longer waited for once dropped.
pub(crate) struct Follower {
    progress: Progress,
    number: u64,
}

/// The lowest revision among the followers that are waited for.
struct Floor {
    revision: u64,
    /// When somebody is not waited for any more.
    until: Option<Instant>,
}

impl Progress {
    /// A node whose agent is connected to this server.
    pub(crate) fn enter_node(&self) -> Follower {
        self.enter(FollowerKind::Node)
    }

    /// Another server.
    pub(super) fn enter_server(&self) -> Follower {
        self.enter(FollowerKind::Server)
    }

    fn enter(&self, kind: FollowerKind) -> Follower {
        let entry = NodeProgress {
            kind,
            since: Instant::now(),
            applied: None,
        };
        let number = self.change(|tracker| {
            tracker.next += 1;
            tracker.followers.insert(tracker.next, entry);
            tracker.next
        });
        Follower {
            progress: self.clone(),
            number,
        }
    }

    /// Records that this revision is being sent to agents.
    pub(super) fn publish(&self, revision: u64) {
        self.change(|tracker| tracker.published.push_back((revision, Instant::now())));
        self.0.published.send_replace(revision);
    }

    /// This server has taken in a revision.
    pub(super) fn reach(&self, revision: u64) {
        self.change(|tracker| tracker.reached = tracker.reached.max(revision));
    }

    /// Follows the revision of the last update.
    pub(super) fn published(&self) -> watch::Receiver<u64> {
        self.0.published.subscribe()
    }

    /// Follows the revision that all nodes have which answer.
    pub(super) fn settled(&self) -> watch::Receiver<u64> {
        self.0.settled.subscribe()
    }

    /// Waits until the nodes that are connected here have a revision; the revision that they have then. It may be less where that
    /// takes long.
    pub(crate) async fn reached_here(&self, wanted: u64) -> u64 {
        let mut happened = self.0.happened.subscribe();
        let begun = Instant::now();
        loop {
            happened.borrow_and_update();
            let floor = {
                let mut tracker = self.tracker();
                if !tracker
                    .followers
                    .values()
                    .any(|one| one.kind == FollowerKind::Node)
                {
                    return wanted;
                }
                tracker.floor(|kind| kind == FollowerKind::Node)
            };
            if floor.revision >= wanted || begun.elapsed() >= ACK_TIMEOUT {
                return floor.revision;
            }
            let until = floor
                .until
                .map_or(begun + ACK_TIMEOUT, |until| until.min(begun + ACK_TIMEOUT));
            tokio::select! {
                Ok(()) = happened.changed() => {}
                () = sleep_until(until) => {}
            }
        }
    }

    /// Keeps [`Self::settled`] up to date, for ever.
    pub(super) async fn settle(&self) {
        let mut happened = self.0.happened.subscribe();
        loop {
            happened.borrow_and_update();
            let (settled, until) = {
                let mut tracker = self.tracker();
                let floor = tracker.floor(|_| true);
                (tracker.last_update_up_to(floor.revision), floor.until)
            };
            self.0.settled.send_if_modified(|current| {
                let is_more = settled > *current;
                *current = settled.max(*current);
                is_more
            });
            let overdue = until.map_or_else(|| Either::Left(pending()), |at| Either::Right(sleep_until(at)));
            tokio::select! {
                Ok(()) = happened.changed() => {}
                () = overdue => {}
            }
        }
    }

    fn change<T>(&self, change: impl FnOnce(&mut Tracker) -> T) -> T {
        let changed = change(&mut self.tracker());
        self.0.happened.send_modify(|count| *count += 1);
        changed
    }

    fn tracker(&self) -> MutexGuard<'_, Tracker> {
        self.0.tracker.locked()
    }
}

impl Follower {
    /// Records that the follower has applied the rules of this revision.
    pub(crate) fn applied(&self, revision: u64) {
        self.progress.change(|tracker| {
            if let Some(entry) = tracker.followers.get_mut(&self.number) {
                entry.applied = entry.applied.max(Some(revision));
            }
        });
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.progress
            .change(|tracker| tracker.followers.remove(&self.number));
    }
}

impl Tracker {
    fn floor(&mut self, counts: impl Fn(FollowerKind) -> bool) -> Floor {
        let now = Instant::now();
        while let Some((revision, at)) = self.published.front().copied()
            && at + ACK_TIMEOUT <= now
        {
            self.overdue = revision;
            self.published.pop_front();
        }
        let mut floor = Floor {
            revision: self.reached,
            until: None,
        };
        for entry in self.followers.values().filter(|entry| counts(entry.kind)) {
            let (revision, until) = match entry.applied {
                None => (0, entry.since + ACK_TIMEOUT),
                Some(applied) if applied < self.overdue => continue,
                Some(applied) => {
                    let next = self
                        .published
                        .partition_point(|(revision, _)| *revision <= applied);
                    match self.published.get(next) {
                        Some((revision, at)) => (revision - 1, *at + ACK_TIMEOUT),
                        None => continue,
                    }
                }
            };
            if until > now {
                floor.revision = floor.revision.min(revision);
                floor.until = Some(floor.until.map_or(until, |earliest| earliest.min(until)));
            }
        }
        floor
    }

    /// The revision of the last update up to this revision.
    fn last_update_up_to(&self, revision: u64) -> u64 {
        let published = self.published.iter().rev().map(|(published, _)| *published);
        let mut tracker = published.chain([self.overdue]);
        tracker.find(|published| *published <= revision).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    /// The revision that is settled now.
    async fn settled(progress: &Progress) -> u64 {
        // Lets the task that updates it run first.
        tokio::time::sleep(Duration::from_millis(1)).await;
        *progress.settled().borrow()
    }

    fn running() -> Progress {
        let progress = Progress::default();
        let keeper = progress.clone();
        tokio::spawn(async move { keeper.settle().await });
        progress
    }

    fn publish_update(progress: &Progress, revision: u64) {
        progress.publish(revision);
        progress.reach(revision);
    }

    #[tokio::test(start_paused = true)]
    async fn a_revision_is_settled_once_every_node_has_it() {
        let progress = running();
        let a = progress.enter_node();
        let b = progress.enter_node();
        publish_update(&progress, 10);
        a.applied(10);
        assert_eq!(settled(&progress).await, 0);
        b.applied(10);
        assert_eq!(settled(&progress).await, 10);
        publish_update(&progress, 12);
        publish_update(&progress, 15);
        a.applied(15);
        b.applied(12);
        assert_eq!(settled(&progress).await, 12);
        drop(b);
        assert_eq!(
            settled(&progress).await,
            15,
            "a node that has left is not waited for"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_node_is_waited_for_once_and_counts_again_when_it_has_caught_up() {
        let progress = running();
        let a = progress.enter_node();
        let b = progress.enter_node();
        publish_update(&progress, 10);
        a.applied(10);
        b.applied(10);
        publish_update(&progress, 20);
        a.applied(20);
        advance(ACK_TIMEOUT - Duration::from_millis(10)).await;
        assert_eq!(settled(&progress).await, 10);
        advance(Duration::from_millis(20)).await;
        assert_eq!(settled(&progress).await, 20);
        publish_update(&progress, 30);
        a.applied(30);
        assert_eq!(settled(&progress).await, 30, "it has not answered yet");
        b.applied(30);
        publish_update(&progress, 40);
        a.applied(40);
        assert_eq!(settled(&progress).await, 30);
    }

    #[tokio::test(start_paused = true)]
    async fn another_server_is_notified_once_the_nodes_here_have_a_revision() {
        let progress = running();
        assert_eq!(progress.reached_here(7).await, 7, "there are none");
        let node = progress.enter_node();
        let _server = progress.enter_server();
        publish_update(&progress, 10);
        node.applied(10);
        let waiting = progress.clone();
        let waiter = tokio::spawn(async move { waiting.reached_here(11).await });
        assert_eq!(settled(&progress).await, 0, "the other server has not answered");
        assert!(!waiter.is_finished());
        progress.reach(12);
        assert_eq!(waiter.await.unwrap(), 12, "nothing of it concerns the network");
        let begun = Instant::now();
        assert_eq!(progress.reached_here(99).await, 12);
        assert_eq!(begun.elapsed(), ACK_TIMEOUT);
    }
}
