//! Finds the leader for an operation, retrying until a deadline.

use std::time::Duration;

use skep_sys::Backoff;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use crate::{Member, leadership::View};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(200));

/// A search for the leader.
pub(crate) struct LeaderSearch {
    me: u64,
    view: watch::Receiver<View>,
    deadline: Instant,
    backoff: Backoff,
    /// The leader according to another server.
    hint: Option<u64>,
    /// The next server to ask if the leader is unknown.
    next: usize,
}

/// Where to send an operation.
pub(crate) enum Target {
    Here,
    There(Member),
    Nobody,
}

impl LeaderSearch {
    pub(crate) fn new(me: u64, view: watch::Receiver<View>, limit: Duration) -> Self {
        Self {
            me,
            view,
            deadline: Instant::now() + limit,
            backoff: BACKOFF,
            hint: None,
            next: 0,
        }
    }

    /// The server to try next: the leader if known, else one after the other.
    pub(crate) fn target(&mut self) -> Target {
        let view = self.view.borrow_and_update();
        if view.leads {
            return Target::Here;
        }
        let known = view.leader.filter(|leader| *leader != self.me);
        let known = self.hint.take().or(known).and_then(|id| view.member(id)).cloned();
        let others: Vec<&Member> = view.voters().filter(|member| member.id != self.me).collect();
        let candidate = known.or_else(|| {
            let candidate = self.next % others.len().max(1);
            others.get(candidate).map(|member| (*member).clone())
        });
        self.next += 1;
        candidate.map_or(Target::Nobody, Target::There)
    }

    /// The leader that this server knows of.
    pub(crate) fn leader(&self) -> Option<u64> {
        self.view.borrow().leader
    }

    /// Records whom a server that is not the leader takes for the leader.
    pub(crate) fn hint(&mut self, leader: Option<u64>) {
        self.hint = leader.filter(|leader| *leader != self.me);
    }

    /// The remaining time.
    pub(crate) fn left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// Waits for a reason to retry; false if the time is up or the store has stopped.
    pub(crate) async fn again(&mut self) -> bool {
        let left = self.left();
        if left.is_zero() {
            return false;
        }
        // A hint justifies an immediate retry, but two servers may point at each other.
        let pause = self.backoff.next_delay().min(left);
        !matches!(timeout(pause, self.view.changed()).await, Ok(Err(_)))
    }
}
