//! The kubelet's part for CSI drivers: registers them, and has them stage and publish volumes below the kubelet's directory.
//!
//! A `Publication` is on disk before a driver is called, and is removed only once the driver has undone everything. Until a
//! pod mounts the kubelet's directory, as that of a driver does, the directory is not touched and no task wakes.

mod directory;
mod liveness;
mod publication;
mod publish;
mod registry;
mod release;
mod upkeep;
mod wanted;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use skep_agent_node::{Link, NodeHealth};
use skep_agent_runtime::blocking::blocking;
use skep_api::{Node, NodeCsiDriver, StringMap};
use skep_sys::Locked;
use skep_volume_csi::Socket;
use tokio::sync::{SetOnce, watch};

pub use self::{
    directory::may_be_driver,
    liveness::watch_plugin,
    registry::ServeDevicePlugin,
    release::{release_pod, unmount_all},
};
pub(super) use self::{
    directory::prepare, publication::Publication, publish::publish, upkeep::usage, wanted::Wanted,
};
use super::{
    Result, Storage, StorageError,
    users::{self, Use},
};

/// The registered drivers, and the volumes requested from them.
pub struct Csi {
    state: Mutex<State>,
    is_active: SetOnce<()>,
    /// Changes with everything that a volume can wait for.
    updates: watch::Sender<()>,
    pub(crate) health: Arc<NodeHealth>,
    link: Arc<Link>,
}

#[derive(Default)]
struct State {
    /// Oldest first: during a rollout, two sockets may serve one driver.
    plugins: Vec<Plugin>,
    /// The records on disk.
    publications: BTreeMap<Slot, Publication>,
    /// The staging paths that this process has had a driver fill.
    staged: BTreeSet<PathBuf>,
    /// The node's `volumesInUse`, as a server has them.
    acknowledged: Vec<String>,
    labels: StringMap,
}

/// A pod's uid, and the name of one of its volumes.
type Slot = (String, String);

struct Plugin {
    registrar: PathBuf,
    socket: Socket,
    driver: NodeCsiDriver,
}

/// Runs for ever.
pub async fn supervise(storage: Arc<Storage>, device_plugins: ServeDevicePlugin) {
    storage.csi.is_active.wait().await;
    tokio::join!(registry::watch(&storage, &device_plugins), upkeep::run(&storage));
}

impl Csi {
    /// Reads the records at once: a first report without them would let volumes be detached that are mounted. Blocks.
    pub fn load(data_dir: &Path, health: Arc<NodeHealth>, link: Arc<Link>) -> Self {
        let records = users::all(data_dir)
            .inspect_err(|error| tracing::warn!(%error, "cannot read which volumes pods have"));
        let records = records.unwrap_or_default().into_iter();
        let publications =
            BTreeMap::from_iter(records.filter_map(|(name, one)| Some(((one.pod_uid, name), one.csi?))));
        Self {
            is_active: SetOnce::new_with((!publications.is_empty()).then_some(())),
            state: Mutex::new(State {
                publications,
                ..State::default()
            }),
            updates: watch::Sender::default(),
            health,
            link,
        }
    }

    /// For the node's status.
    pub fn drivers(&self) -> Vec<NodeCsiDriver> {
        let state = self.state.locked();
        let newest = BTreeMap::from_iter(state.plugins.iter().map(|one| (&one.driver.name, &one.driver)));
        newest.into_values().cloned().collect()
    }

    /// For the node's status.
    pub fn volumes_in_use(&self) -> Vec<String> {
        let state = self.state.locked();
        let attached = state.publications.values().filter(|one| one.needs_attachment);
        Vec::from_iter(BTreeSet::from_iter(attached.map(Publication::unique_name)))
    }

    /// Takes the node's object from a server.
    pub fn follow(&self, node: &Node) {
        let mut state = self.state.locked();
        state.acknowledged.clone_from(&node.status.volumes_in_use);
        state.labels.clone_from(&node.metadata.labels);
    }

    /// Wakes the volumes that wait for an object.
    pub fn wake(&self) {
        self.updates.send_replace(());
    }

    fn socket(&self, driver: &str) -> Result<Socket> {
        let state = self.state.locked();
        let plugin = state.plugins.iter().rfind(|one| one.driver.name == driver);
        let missing = || {
            StorageError::NotNow(format!(
                "the CSI driver {driver} has not registered on this node: run its node plugin here"
            ))
        };
        plugin.map(|one| one.socket.clone()).ok_or_else(missing)
    }

    fn publication(&self, slot: &Slot) -> Option<Publication> {
        self.state.locked().publications.get(slot).cloned()
    }

    /// Changes something that the node reports.
    fn update(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.locked());
        self.health.changed.notify_one();
        self.wake();
    }
}

/// Writes the record with this publication. Memory follows the disk even if the caller is cancelled.
async fn save(storage: &Arc<Storage>, name: &str, record: &Use, publication: &Publication) -> Result<()> {
    let slot = (record.pod_uid.clone(), name.to_owned());
    if storage.csi.publication(&slot).as_ref() == Some(publication) {
        return Ok(());
    }
    let storage = Arc::clone(storage);
    let publication = publication.clone();
    let record = Use {
        csi: Some(publication.clone()),
        ..record.clone()
    };
    blocking(move || {
        record.write(&storage.data_dir, &slot.1)?;
        storage
            .csi
            .update(|state| drop(state.publications.insert(slot, publication)));
        Ok(())
    })
    .await
}
