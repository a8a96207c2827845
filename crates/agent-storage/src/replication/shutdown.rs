//! Takes the node's DRBD devices down for a shutdown, and with them their loop devices.

use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use skep_agent_runtime::blocking::blocking;
use skep_api::PersistentVolume;
use tokio::time::{Instant, sleep, timeout_at};

use super::{drbd, slot::Slot};
use crate::{Result, Storage, StorageError, departure::Departure};

const POLL_EVERY: Duration = Duration::from_millis(100);

/// How long a decision of the servers is waited for: the quorum may be lost at any moment.
const DECISION_TIMEOUT: Duration = Duration::from_secs(15);

/// The time that is kept for DRBD's commands after all waiting.
const COMMANDS_RESERVE: Duration = Duration::from_secs(5);

/// Hands the volumes over to peers that are `staying`, and keeps all devices down until [`resume`].
pub async fn shut_down(storage: &Storage, staying: BTreeSet<String>, deadline: Instant) -> Result<()> {
    let now = Instant::now();
    let demoted_by = deadline - COMMANDS_RESERVE.min(deadline.duration_since(now) / 2);
    let departure = Departure {
        node: storage.config.node_name.clone(),
        staying,
        decided_by: demoted_by.min(now + DECISION_TIMEOUT),
        demoted_by,
    };
    storage.departure.send_replace(Some(departure.clone()));
    timeout_at(deadline, all_down(storage)).await.map_err(|_| {
        StorageError::NotNow("a DRBD device is still up: see /proc/drbd and the agent's log".to_owned())
    })??;
    // A peer writes on only once the log has outdated this copy, for which it may need the vote of this machine's server.
    let is_settled = |volumes: &Vec<Arc<PersistentVolume>>| {
        let mut records = volumes.iter().filter_map(|volume| volume.replication());
        !records.any(|record| departure.has_successor(record))
    };
    let mut assigned = storage.assigned.subscribe();
    let settled_by = deadline.min(Instant::now() + DECISION_TIMEOUT);
    drop(timeout_at(settled_by, assigned.wait_for(is_settled)).await);
    Ok(())
}

/// Lets the copies bring their devices up again.
pub fn resume(storage: &Storage) {
    storage.departure.send_replace(None);
}

async fn all_down(storage: &Storage) -> Result<()> {
    loop {
        let data_dir = storage.data_dir.clone();
        let slots = blocking(move || with_device(&data_dir)).await;
        if slots.is_empty() {
            return Ok(());
        }
        // Copies have no tasks until a server has sent the volumes to this process.
        let is_unattended = storage.assigned.borrow().is_empty();
        if is_unattended {
            for slot in slots {
                blocking(move || drbd::demote(slot).and_then(|()| drbd::down(slot))).await?;
            }
        }
        sleep(POLL_EVERY).await;
    }
}

fn with_device(data_dir: &Path) -> Vec<Slot> {
    Slot::of_agent(data_dir)
        .filter(|slot| !matches!(slot.status(), Ok(None)))
        .collect()
}
