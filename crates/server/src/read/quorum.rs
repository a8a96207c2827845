//! [`Quorum`]: evidence that this server's state is current, for health checks and for watches that would otherwise stay silent.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout},
};

use crate::replica::Replica;

/// The age up to which a confirmation counts.
const FRESH_FOR: Duration = Duration::from_secs(2);

/// The limit of `/readyz`.
const HEALTHY_WITHIN: Duration = Duration::from_secs(3);

/// Longer than an election, which a watch outlasts.
const LOST_AFTER: Duration = Duration::from_secs(6);

/// After this time, a server that has never reached a quorum holds up no more requests.
const STARTS_WITHIN: Duration = Duration::from_secs(20);

/// The pause after a read that has failed.
const RETRY_AFTER: Duration = Duration::from_millis(250);

/// The time of the last linearizable read that was made for evidence. All who ask share one, and nothing is read while nobody asks.
pub(crate) struct Quorum {
    confirmed: Mutex<Option<Instant>>,
    was_confirmed: AtomicBool,
    started: Instant,
}

impl Quorum {
    pub(crate) fn new() -> Self {
        Self {
            confirmed: Mutex::default(),
            was_confirmed: AtomicBool::new(false),
            started: Instant::now(),
        }
    }

    /// Waits, for a moment, until a server that has just started has the roles that were granted before.
    pub(crate) async fn catch_up(&self, replica: &Replica) {
        if !self.was_confirmed.load(Ordering::Relaxed) && self.started.elapsed() < STARTS_WITHIN {
            // Without a quorum, the server goes by the roles that it has.
            timeout(LOST_AFTER, self.confirm(replica)).await.ok();
        }
    }

    /// True if the leader confirms this server's state in time.
    pub(crate) async fn is_reached(&self, replica: &Replica) -> bool {
        timeout(HEALTHY_WITHIN, self.confirm(replica)).await.is_ok()
    }

    /// Waits until [`Self::is_reached`] gives the other answer.
    pub(crate) async fn changed(&self, replica: &Replica, was_reached: bool) {
        loop {
            sleep(FRESH_FOR).await;
            if self.is_reached(replica).await != was_reached {
                return;
            }
        }
    }

    /// Returns within 10 s once this server is cut off.
    pub(crate) async fn lost(&self, replica: &Replica) {
        loop {
            sleep(FRESH_FOR).await;
            if timeout(LOST_AFTER, self.confirm(replica)).await.is_err() {
                return;
            }
        }
    }

    async fn confirm(&self, replica: &Replica) {
        // Held across the read, so that the others wait for its result.
        let mut confirmed = self.confirmed.lock().await;
        if confirmed.is_some_and(|at| at.elapsed() < FRESH_FOR) {
            return;
        }
        while replica.read(false).await.is_err() {
            sleep(RETRY_AFTER).await;
        }
        *confirmed = Some(Instant::now());
        self.was_confirmed.store(true, Ordering::Relaxed);
    }
}
