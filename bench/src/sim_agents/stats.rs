//! Statistics of all simulated agents.

use std::sync::{
    Mutex, PoisonError,
    atomic::{AtomicU64, AtomicUsize, Ordering},
};

use tokio::sync::watch;

/// Statistics of all simulated agents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SimStats {
    /// Number of sessions with their first assignments.
    pub(crate) sessions: usize,
    /// Number of sessions so far.
    pub(crate) sessions_begun: u64,
    /// Messages to servers.
    pub(crate) messages_up: u64,
    /// Messages from servers.
    pub(crate) messages_down: u64,
    /// Number of running pods, as reported.
    pub(crate) pods_running: usize,
    /// Number of pods ever reported as running.
    pub(crate) pods_started: u64,
    /// Number of pods ever reported as gone.
    pub(crate) pods_gone: u64,
}

/// Counters of all agents.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub(super) sessions: AtomicUsize,
    pub(super) sessions_begun: AtomicU64,
    pub(super) messages_up: AtomicU64,
    pub(super) messages_down: AtomicU64,
    pub(super) pods_running: AtomicUsize,
    pub(super) pods_started: AtomicU64,
    pub(super) pods_gone: AtomicU64,
    last_failure: Mutex<String>,
    changed: watch::Sender<()>,
}

/// Counts a session until dropped.
pub(super) struct SessionGuard<'a>(&'a Counters);

impl Counters {
    pub(super) fn stats(&self) -> SimStats {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        SimStats {
            sessions: self.sessions.load(Ordering::Relaxed),
            sessions_begun: count(&self.sessions_begun),
            messages_up: count(&self.messages_up),
            messages_down: count(&self.messages_down),
            pods_running: self.pods_running.load(Ordering::Relaxed),
            pods_started: count(&self.pods_started),
            pods_gone: count(&self.pods_gone),
        }
    }

    /// Notifies of every change of a session or pod.
    pub(super) fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    pub(super) fn notify(&self) {
        self.changed.send_replace(());
    }

    pub(super) fn count_session(&self) -> SessionGuard<'_> {
        self.sessions.fetch_add(1, Ordering::Relaxed);
        self.sessions_begun.fetch_add(1, Ordering::Relaxed);
        self.notify();
        SessionGuard(self)
    }

    pub(super) fn failed(&self, why: String) {
        *self.last_failure.lock().unwrap_or_else(PoisonError::into_inner) = why;
    }

    pub(super) fn last_failure(&self) -> String {
        self.last_failure
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

impl Drop for SessionGuard<'_> {
    fn drop(&mut self) {
        self.0.sessions.fetch_sub(1, Ordering::Relaxed);
        self.0.notify();
    }
}
