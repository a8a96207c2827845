//! The node's copies of replicated volumes. `skep-volume-replication` decides; this module observes DRBD and carries the decisions out.
//!
//! Each copy has a task that never waits for I/O on its volume, nor for a lock whose holder might: only that task can end a freeze.

mod actions;
mod copy;
mod drbd;
mod fence;
mod files;
mod helper;
mod local;
mod shutdown;
mod slot;
mod status;

use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use skep_agent_node::{Link, NodeHealth, PodAddresses};
use skep_agent_runtime::blocking::{blocking, joined};
use skep_api::{PersistentVolume, VolumeData};
use tokio::{sync::watch, task::JoinSet};

use self::{copy::LocalCopy, slot::Slot, status::Statuses};
pub use self::{
    drbd::is_available,
    shutdown::{resume, shut_down},
};
pub(super) use self::{
    files::{Content, add_metadata},
    slot::{device, owner},
};
use super::{
    Result, Storage,
    directory::Directory,
    loop_file,
    program::{command, run},
    size_bytes,
};

/// How often the devices are polled, while there are any. A primary that has lost its peer stays frozen for up to this much longer.
const POLL_EVERY: Duration = Duration::from_millis(250);

/// The handles used by the copies.
pub struct Handles {
    /// Has the assigned volumes.
    pub storage: Arc<Storage>,
    /// Gives a copy its address.
    pub addresses: Arc<PodAddresses>,
    /// The node's conditions.
    pub health: Arc<NodeHealth>,
    /// The connection to a server.
    pub link: Arc<Link>,
}

/// Starts a task for each copy of this node, and wakes it when its device changes. Runs for ever.
pub async fn supervise(handles: Arc<Handles>) {
    let mut assigned = handles.storage.assigned.subscribe();
    let statuses = watch::Sender::<Statuses>::default();
    let mut tasks = JoinSet::new();
    let mut running = BTreeSet::new();
    loop {
        for volume in assigned.borrow_and_update().iter() {
            let has_copy = volume
                .replication()
                .is_some_and(|record| record.copy(&handles.storage.config.node_name).is_some());
            if has_copy
                && volume.status.data != VolumeData::Pending
                && running.insert(volume.metadata.uid.clone())
            {
                tasks.spawn(LocalCopy::new(Arc::clone(&handles), volume).run(statuses.subscribe()));
            }
        }
        loop {
            tokio::select! {
                Some(done) = tasks.join_next() => {
                    joined(done).map(|uid| running.remove(&uid));
                    break;
                }
                _ = assigned.changed() => break,
                () = tokio::time::sleep(POLL_EVERY), if !tasks.is_empty() => {
                    let all = blocking(status::read).await.unwrap_or_default();
                    statuses.send_if_modified(|known| std::mem::replace(known, all) != *known);
                }
            }
        }
    }
}

/// Expands the device and its file system; false until both nodes have made room, and are in step. Blocks.
pub(super) fn grow(directory: &Directory, volume: &PersistentVolume) -> Result<bool> {
    let has_space = volume.replication().is_some_and(|record| {
        record.is_redundant()
            && record
                .active()
                .all(|copy| copy.observed.bytes >= volume.size().units())
    });
    let Some(slot) = Slot::find(&directory.slot_owner()).filter(|_| has_space) else {
        return Ok(false);
    };
    let mounted = directory.open()?;
    let is_grown =
        || drbd::device_bytes(slot).map(|bytes| bytes >= loop_file::image_bytes(size_bytes(volume)));
    let fsfreeze = |option| run(command("fsfreeze").arg(option).arg(&mounted.path));
    // Thawing fails unless a killed agent has left the file system frozen.
    drop(fsfreeze("--unfreeze"));
    if !is_grown()? {
        // `resize` waits for writes in flight, with a lock that `resume-io` needs. If the peer died now, the volume would never go on.
        fsfreeze("--freeze")?;
        let resized = drbd::resize(slot);
        fsfreeze("--unfreeze").and(resized)?;
    }
    // DRBD requests the peer's size, and grows once it has the answer.
    if !is_grown()? {
        return Ok(false);
    }
    run(command("resize2fs").arg(slot.device())).map(|_| true)
}

/// Removes the devices of an agent that has ended, and returns the errors. Their files stay.
pub fn take_down(data_dir: &Path) -> Vec<String> {
    let failed =
        Slot::of_agent(data_dir).filter_map(|slot| drbd::abandon(slot).and_then(|()| slot.release()).err());
    let mut errors: Vec<String> = failed.map(|error| error.to_string()).collect();
    errors.extend(helper::uninstall(data_dir).err().map(|error| error.to_string()));
    errors
}
