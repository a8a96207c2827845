//! A leader whose disk is nearly full transfers the leadership, so that writes continue on a server with space.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use tokio::{sync::Notify, time::sleep};

use crate::{peers::Manage, store::Inner};

/// Prevents the leadership from moving constantly when all disks are full.
const PAUSE: Duration = Duration::from_secs(10);

/// Transfers the leadership whenever this server has refused a write for lack of space.
pub(crate) async fn transfer_leadership_when_full(inner: Weak<Inner>, short_of_space: Arc<Notify>) {
    loop {
        short_of_space.notified().await;
        let Some(inner) = inner.upgrade() else { return };
        if inner.view.borrow().leads && inner.transferee().is_some() {
            tracing::warn!(
                directory = %inner.config.dir.display(),
                "the disk is nearly full: free some space; transferring the leadership meanwhile"
            );
            if let Err(error) = inner.manage_here(Manage::Transfer(None)).await {
                tracing::warn!(%error, "the leadership was not transferred");
            }
        }
        drop(inner);
        sleep(PAUSE).await;
    }
}
