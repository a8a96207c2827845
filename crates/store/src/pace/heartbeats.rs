//! Keeps a leader's heartbeats on time while its clock is slowed down.

use std::sync::{Arc, Weak};

use skep_sys::Locked;
use tokio::time::sleep;

use super::Pace;
use crate::store::Inner;

/// Sends a leader's heartbeats at the configured interval while its clock is slow: a follower's clock may not be.
pub(crate) async fn keep_heartbeats(inner: Weak<Inner>, pace: Arc<Pace>) {
    let mut is_stretched = pace.is_stretched.subscribe();
    while is_stretched.wait_for(|is| *is).await.is_ok() {
        sleep(pace.heartbeat).await;
        pace.adjust(&mut pace.clock.locked());
        let Some(inner) = inner.upgrade() else { return };
        if inner.view.borrow().leads && inner.raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}
