//! The kubelet's part for device plug-ins: registers them, offers their devices, and asks them what a container needs.
//!
//! Until a pod mounts the directory of a socket, that socket does not exist and no task runs.

mod allocate;
mod authority;
mod connection;
mod messages;
mod pod_resources;
mod sockets;

use std::{
    collections::BTreeMap,
    fs, io,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_agent_node::{
    Events, NodeHealth, Roster,
    config::{AgentConfig, GPU},
};
use skep_agent_runtime::blocking::blocking;
use skep_api::Pod;
use skep_sys::{
    Locked,
    file::{self, Durability, Mode},
};
use tokio::{sync::OnceCell, time::Instant};
use tokio_util::sync::CancellationToken;

use self::connection::Connection;
use super::Devices;

/// For this long, the devices of a plug-in that has gone still count as capacity; the kubelet's.
const ABSENCE_MAX: Duration = Duration::from_secs(300);

/// The node's device plug-ins.
pub(crate) struct Plugins {
    config: Arc<AgentConfig>,
    health: Arc<NodeHealth>,
    events: Arc<Events>,
    roster: Arc<Roster>,
    devices: Arc<Devices>,
    /// By resource. Locked before the ledger.
    known: Mutex<BTreeMap<String, Plugin>>,
    /// Held while the names of `known` are written.
    saving: tokio::sync::Mutex<()>,
    registration_socket: OnceCell<()>,
    pod_resources_socket: OnceCell<()>,
    /// Ends the tasks of sockets and connections.
    stop: CancellationToken,
}

enum Plugin {
    Connected(Arc<Connection>),
    AbsentSince(Instant),
}

impl Plugins {
    /// Reads which resources had a plug-in: after a boot, their pods must wait for it, not start without devices. Blocks.
    pub(crate) fn load(
        config: Arc<AgentConfig>,
        health: Arc<NodeHealth>,
        events: Arc<Events>,
        roster: Arc<Roster>,
        devices: Arc<Devices>,
    ) -> Self {
        let plugins = Self {
            config,
            health,
            events,
            roster,
            devices,
            known: Mutex::default(),
            saving: tokio::sync::Mutex::default(),
            registration_socket: OnceCell::new(),
            pod_resources_socket: OnceCell::new(),
            stop: CancellationToken::new(),
        };
        let saved = fs::read_to_string(plugins.path()).unwrap_or_default();
        for resource in saved.lines().filter(|name| plugins.check_name(name).is_ok()) {
            plugins
                .known
                .locked()
                .insert(resource.to_owned(), Plugin::AbsentSince(Instant::now()));
            plugins.devices.lock().set_plugin_pool(resource, Vec::new());
        }
        plugins
    }

    /// Runs for ever. Sockets and connections end when this is dropped.
    pub(crate) async fn run(self: Arc<Self>) {
        let _stop = self.stop.clone().drop_guard();
        std::future::pending::<()>().await;
    }

    /// Drops the devices of plug-ins that have been gone for long. True if GPUs are the agent's own to detect again.
    pub(super) async fn expire(&self) -> bool {
        let mut returns_gpus = false;
        self.known.locked().retain(|resource, plugin| {
            if !matches!(plugin, Plugin::AbsentSince(since) if since.elapsed() >= ABSENCE_MAX) {
                return true;
            }
            let needs_gpu = |pod: &Arc<Pod>| !pod.is_terminal() && pod.requests().contains_key(GPU);
            if resource == GPU && !self.roster.all().iter().any(needs_gpu) {
                self.devices.take_back_gpus();
                returns_gpus = true;
                return false;
            }
            if self.devices.lock().set_plugin_pool(resource, Vec::new()) {
                self.announce();
            }
            true
        });
        if returns_gpus && let Err(error) = self.save().await {
            tracing::warn!(%error, "cannot record the resources of device plug-ins");
        }
        returns_gpus
    }

    fn connection(&self, resource: &str) -> Result<Arc<Connection>, String> {
        match self.known.locked().get(resource) {
            Some(Plugin::Connected(connection)) => Ok(Arc::clone(connection)),
            _ => Err("it has not registered on this node: run it here".to_owned()),
        }
    }

    /// Wakes the node's report, and the pods that have or await devices.
    fn announce(&self) {
        self.health.changed.notify_one();
        self.devices.announce();
    }

    async fn save(&self) -> io::Result<()> {
        let _alone = self.saving.lock().await;
        let names = Vec::from_iter(self.known.locked().keys().cloned()).join("\n");
        let path = self.path();
        blocking(move || {
            if fs::read_to_string(&path).is_ok_and(|saved| saved == names) {
                return Ok(());
            }
            file::replace(&path, names, Mode::Umask, Durability::Synced)
        })
        .await
    }

    fn path(&self) -> PathBuf {
        self.config.data_dir.join("device-plugins.txt")
    }
}
