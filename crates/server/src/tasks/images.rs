//! Keeps as many copies of each image as the settings ask for.

use std::{sync::Arc, time::Duration};

use skep_api::Kind;
use tokio::time::{sleep, timeout};

use crate::{
    core::Core,
    images::{entries, hub},
};

const DEBOUNCE: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(15);

/// Copies can also vanish without a change of the state, as with a damaged disk.
const RECOUNT_INTERVAL: Duration = Duration::from_secs(3600);

/// On the leader, counts the copies of images when the catalog, the nodes or the settings change.
pub(crate) async fn keep_copies(core: Arc<Core>) {
    core.shutdown.run_until_cancelled(count_copies(&core)).await;
}

async fn count_copies(core: &Arc<Core>) {
    let (hub, mut revisions, mut leadership) = (hub(core), core.revisions(), core.store.leadership());
    let inputs = || {
        let state = core.view();
        (core.leads() && state.count(Kind::Image) > 0)
            .then(|| (entries(&state), hub.0.members(), hub.0.settings()))
    };
    loop {
        let seen = inputs();
        let is_settled = seen.is_none() || Box::pin(hub.replicate()).await.unwrap_or(false);
        let changed = async {
            while inputs() == seen {
                tokio::select! {
                    biased;
                    _ = revisions.changed() => {}
                    _ = leadership.changed() => {}
                }
                sleep(DEBOUNCE).await;
            }
        };
        let _ = timeout(
            if is_settled {
                RECOUNT_INTERVAL
            } else {
                RETRY_INTERVAL
            },
            changed,
        )
        .await;
    }
}
