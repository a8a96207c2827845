//! Runs the autoscalers while this server leads: a task for each horizontal pod autoscaler, one for the provider of each
//! autoscaled pool, and the node autoscaler. The decisions are made in `skep_controllers`.

mod fetch;
mod nodes;
mod pods;
mod provision;

use std::{collections::BTreeSet, convert::Infallible, future::pending, sync::Arc, time::Duration};

use skep_api::{HorizontalPodAutoscaler, NodePool};
use skep_controllers::{Transaction, events};
use tokio::{task::JoinSet, time::sleep};

use crate::{clock::now, core::Core, stamp::stamp_new};

/// Debounce of changes of the state.
const PAUSE: Duration = Duration::from_millis(500);

/// Runs until dropped.
pub(crate) async fn autoscale(core: &Arc<Core>) -> Infallible {
    tokio::select! {
        biased;
        never = supervise(core) => never,
        never = nodes::run(core) => never,
    }
}

/// Starts the tasks. Each returns the uid of its object when that no longer needs it.
async fn supervise(core: &Arc<Core>) -> Infallible {
    let mut revisions = core.revisions();
    let (mut tasks, mut running) = (JoinSet::new(), BTreeSet::new());
    loop {
        revisions.borrow_and_update();
        for autoscaler in core.view().list::<HorizontalPodAutoscaler>(None) {
            if running.insert(autoscaler.metadata.uid.clone()) {
                tasks.spawn(pods::run(core.clone(), autoscaler.metadata.uid.clone()));
            }
        }
        for pool in core.view().list::<NodePool>(None) {
            if let Some(settings) = &pool.spec.autoscaling
                && running.insert(pool.metadata.uid.clone())
            {
                tasks.spawn(provision::run(
                    core.clone(),
                    pool.metadata.uid.clone(),
                    settings.provider.clone(),
                ));
            }
        }
        tokio::select! {
            biased;
            Some(ended) = tasks.join_next() => { running.remove(&ended.expect("no autoscaler panics")); }
            changed = revisions.changed() => if changed.is_err() { return pending().await },
        }
        sleep(PAUSE).await;
    }
}

/// True if the changes were applied; then the events are recorded.
async fn commit(core: &Core, transaction: Transaction) -> bool {
    let (change, notes) = transaction.into_parts();
    if let Some(change) = change {
        let outcomes = core.propose("", vec![change]).await;
        if !outcomes.is_ok_and(|outcomes| outcomes.iter().all(Result::is_ok)) {
            return false;
        }
    }
    let mut record = events::record(&core.view(), &notes, "", now());
    if !record.is_empty() {
        stamp_new(&mut record, now());
        // Events are best effort.
        core.propose("", record).await.ok();
    }
    true
}
