//! Persistent volumes on the node: provisions, expands, copies and erases them, and mounts them into the directories of pods.
//!
//! A volume's directory appears by a rename once it is complete, and is created only while its status is `Pending`: data that is
//! missing later is an error, never an empty volume. Data is erased only while the status is `Erasing`, never because a volume is
//! unknown. Nothing stays mounted but in the directories of pods. The volumes of CSI drivers are left to [`csi`].

mod archive;
mod attach;
mod attachment;
mod backend;
mod backup;
mod changes;
pub mod csi;
mod departure;
mod detach;
mod directory;
mod disks;
mod error;
mod fs_group;
mod held;
mod in_place;
mod kubelet_view;
mod loop_file;
mod manage;
mod mounts;
mod pause;
mod places;
mod populate;
mod program;
mod quota;
mod read_only;
mod reconciler;
mod relabel;
pub mod replication;
mod restore;
mod source;
mod space;
mod stall;
mod strays;
mod users;

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex, Weak},
};

use skep_agent_node::{Events, Objects, Outbox, Roster, config::AgentConfig, volumes::Volumes};
use skep_agent_runtime::Runtime;
use skep_api::{PersistentVolume, PodPhase};
use skep_sys::Locked;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, watch};

pub use self::{
    archive::{Compression, Piece},
    attach::attach,
    backup::{Form, back_up, read_base},
    changes::Listing,
    detach::detach_all,
    disks::watch_disks,
    error::StorageError,
    held::{Held, complete, hold, record_use},
    kubelet_view::show_to_kubelet_readers,
    mounts::clear as clear_mounts,
    pause::resume_paused,
    reconciler::reconcile,
    relabel::may_relabel,
    restore::{Pieces, Upload, restore, restore_in_place},
    source::Source,
    strays::report_strays,
};

/// The directory of local volumes in the agent's data directory.
pub const DIRECTORY: &str = "volumes";

type Result<T> = std::result::Result<T, StorageError>;

/// The node's persistent volumes: their assignments and locks, and the handles used to manage them.
pub struct Storage {
    /// The volumes as a server has last sent them; the checkpoint's are never acted on.
    assigned: watch::Sender<Vec<Arc<PersistentVolume>>>,
    locks: Mutex<BTreeMap<String, Weak<RwLock<()>>>>,
    /// The id of the latest volume that is to leave the node.
    handovers: watch::Sender<String>,
    /// Set while the node shuts down, once its pods have stopped.
    departure: watch::Sender<Option<departure::Departure>>,
    /// By id, for new loop files into which their data did not fit: the layout of the next attempt.
    layouts: Mutex<BTreeMap<String, loop_file::Layout>>,
    data_dir: PathBuf,
    config: Arc<AgentConfig>,
    events: Arc<Events>,
    outbox: Arc<Outbox>,
    roster: Arc<Roster>,
    objects: Arc<Objects>,
    runtime: Arc<dyn Runtime>,
    volumes: Volumes,
    /// The node's CSI drivers.
    pub csi: csi::Csi,
}

impl Storage {
    /// No volume is assigned yet.
    pub fn new(
        config: Arc<AgentConfig>,
        events: Arc<Events>,
        outbox: Arc<Outbox>,
        roster: Arc<Roster>,
        objects: Arc<Objects>,
        runtime: Arc<dyn Runtime>,
        csi: csi::Csi,
    ) -> Self {
        Self {
            assigned: watch::Sender::default(),
            locks: Mutex::default(),
            handovers: watch::Sender::default(),
            departure: watch::Sender::default(),
            layouts: Mutex::default(),
            data_dir: config.data_dir.clone(),
            volumes: Volumes::new(&config.data_dir),
            config,
            events,
            outbox,
            roster,
            objects,
            runtime,
            csi,
        }
    }

    /// Takes the volumes after a message of the server; true if they have changed.
    pub fn assign(&self, volumes: Vec<Arc<PersistentVolume>>) -> bool {
        self.assigned
            .send_if_modified(|known| std::mem::replace(known, volumes) != *known)
    }

    /// True if the pod has a final phase: none of its containers starts again.
    fn has_ended(&self, pod_uid: &str) -> bool {
        let status = self.outbox.status(pod_uid);
        status.is_some_and(|status| matches!(status.phase, PodPhase::Succeeded | PodPhase::Failed))
    }

    /// Excludes all other work on the volume with this id, and the start of containers that mount it.
    async fn lock(&self, id: &str) -> OwnedRwLockWriteGuard<()> {
        self.lock_of(id).write_owned().await
    }

    async fn lock_shared(&self, id: &str) -> OwnedRwLockReadGuard<()> {
        self.lock_of(id).read_owned().await
    }

    fn lock_of(&self, id: &str) -> Arc<RwLock<()>> {
        let mut locks = self.locks.locked();
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = locks.get(id).and_then(Weak::upgrade).unwrap_or_default();
        locks.insert(id.to_owned(), Arc::downgrade(&lock));
        lock
    }
}

/// Identifies the data of a volume on this node; it is part of file names, which the handle of a CSI driver cannot be.
fn id(volume: &PersistentVolume) -> &str {
    volume
        .driver()
        .map_or(&volume.metadata.name, |(_, source)| &source.volume_handle)
}

fn size_bytes(volume: &PersistentVolume) -> u64 {
    u64::try_from(volume.size().units()).unwrap_or(0)
}

#[cfg(test)]
mod fault_tests;
#[cfg(test)]
mod tests;
