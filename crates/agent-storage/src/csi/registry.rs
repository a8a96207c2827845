//! Registers the drivers whose registrars have a socket in `plugins_registry`, for as long as it is there.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::{Path, PathBuf},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use skep_agent_runtime::blocking::blocking;
use skep_api::{Kind, NodeCsiDriver, ObjectKey, csi::DriverSpec};
use skep_sys::{Backoff, Locked};
use skep_volume_csi::{
    Socket,
    messages::{PluginInfo, Registration},
};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::{Plugin, directory::REGISTRY, watch_plugin};
use crate::Storage;

const SCAN_EVERY: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// The least `nodeAllocatableUpdatePeriodSeconds`.
const UPDATE_PERIOD_MIN: Duration = Duration::from_secs(10);

/// A socket with its inode and the time of that: a registrar that restarts creates another at the same path.
type SocketId = (PathBuf, [i128; 3]);

/// Serves a device plug-in that has its socket in the same directory, until it has to register again.
pub type ServeDevicePlugin =
    Arc<dyn Fn(Socket, PluginInfo) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send + Sync>;

/// Removes a plugin when its task is aborted.
struct Registered<'a>(&'a Storage, &'a Path);

/// Runs for ever.
pub(super) async fn watch(storage: &Arc<Storage>, device_plugins: &ServeDevicePlugin) {
    let directory = storage
        .config
        .kubelet_dir
        .as_ref()
        .map(|root| root.join(REGISTRY));
    // Dropping a set aborts its task.
    let mut tasks = BTreeMap::<SocketId, JoinSet<()>>::new();
    loop {
        let directory = directory.clone();
        let found = blocking(move || directory.as_deref().map_or_default(sockets)).await;
        for (_, mut gone) in Vec::from_iter(tasks.extract_if(.., |socket, _| !found.contains(socket))) {
            gone.shutdown().await;
        }
        for socket in found {
            tasks.entry(socket).or_insert_with_key(|(path, _)| {
                JoinSet::from_iter([keep(
                    Arc::clone(storage),
                    Socket(path.clone()),
                    Arc::clone(device_plugins),
                )])
            });
        }
        sleep(SCAN_EVERY).await;
    }
}

/// As the kubelet, also in directories below, and without hidden files.
fn sockets(directory: &Path) -> BTreeSet<SocketId> {
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        match entry.metadata() {
            _ if entry.file_name().as_encoded_bytes().starts_with(b".") => {}
            Ok(meta) if meta.is_dir() => found.extend(sockets(&entry.path())),
            Ok(meta) if meta.file_type().is_socket() => {
                found.insert((
                    entry.path(),
                    [meta.ino().into(), meta.ctime().into(), meta.ctime_nsec().into()],
                ));
            }
            _ => {}
        }
    }
    found
}

async fn keep(storage: Arc<Storage>, registrar: Socket, device_plugins: ServeDevicePlugin) {
    let mut backoff = Backoff::new(SCAN_EVERY, RETRY_MAX);
    while !register(&storage, &registrar, &device_plugins).await {
        sleep(backoff.next_delay()).await;
    }
    let _registered = Registered(&storage, &registrar.0);
    let accepted = Registration {
        is_registered: true,
        error: String::new(),
    };
    if let Err(error) = registrar.notify(accepted).await {
        tracing::warn!(%error, "cannot confirm the registration of a CSI driver");
    }
    tokio::join!(
        follow_volume_limit(&storage, &registrar.0),
        watch_driver(&storage, &registrar.0)
    );
}

/// Runs for as long as the driver is registered.
async fn watch_driver(storage: &Storage, registrar: &Path) {
    let driver = {
        let state = storage.csi.state.locked();
        let plugin = state.plugins.iter().find(|plugin| plugin.registrar == registrar);
        plugin.map(|plugin| {
            (
                format!("CSI driver {}", plugin.driver.name),
                plugin.socket.clone(),
            )
        })
    };
    if let Some((name, socket)) = driver {
        watch_plugin(&storage.csi.health.evidence, name, &socket).await;
    }
}

/// Asks the driver for the node's limit of volumes as often as its CSIDriver says. Runs for ever.
async fn follow_volume_limit(storage: &Storage, registrar: &Path) {
    let mut updates = storage.csi.updates.subscribe();
    let mut asked_at = Instant::now();
    loop {
        match update_period(storage, registrar) {
            Some((period, socket)) if asked_at.elapsed() >= period => {
                update_volume_limit(storage, registrar, &socket).await;
                asked_at = Instant::now();
            }
            Some((period, _)) => {
                let _ = timeout(period.saturating_sub(asked_at.elapsed()), updates.changed()).await;
            }
            None => {
                let _ = updates.changed().await;
            }
        }
    }
}

fn update_period(storage: &Storage, registrar: &Path) -> Option<(Duration, Socket)> {
    let state = storage.csi.state.locked();
    let plugin = state
        .plugins
        .iter()
        .find(|plugin| plugin.registrar == registrar)?;
    let driver = storage
        .objects
        .csi(Kind::CSIDriver, ObjectKey::cluster(&plugin.driver.name));
    let seconds = DriverSpec::of(driver.as_deref()).node_allocatable_update_period_seconds?;
    Some((
        Duration::from_secs(seconds).max(UPDATE_PERIOD_MIN),
        plugin.socket.clone(),
    ))
}

async fn update_volume_limit(storage: &Storage, registrar: &Path, socket: &Socket) {
    match socket.node_info().await {
        Ok(node) => storage.csi.update(|state| {
            for plugin in state
                .plugins
                .iter_mut()
                .filter(|plugin| plugin.registrar == registrar)
            {
                plugin.driver.volumes_max = volume_limit(node.volumes_max);
            }
        }),
        Err(error) => tracing::warn!(%error, "cannot update the volume limit of a CSI driver"),
    }
}

fn volume_limit(reported: i64) -> i32 {
    reported.max(0).try_into().unwrap_or(i32::MAX)
}

async fn register(storage: &Storage, registrar: &Socket, device_plugins: &ServeDevicePlugin) -> bool {
    // After a reboot, sockets have no listener until their pods are back.
    let Ok(info) = registrar.plugin_info().await else {
        return false;
    };
    if info.kind == "DevicePlugin" {
        device_plugins(registrar.clone(), info).await;
        return false;
    }
    match examine(storage, registrar, &info).await {
        Ok(plugin) => {
            tracing::info!(driver = plugin.driver.name, "CSI driver registered");
            storage.csi.update(|state| state.plugins.push(plugin));
            true
        }
        Err(error) => {
            let message = format!(
                "The plugin {:.100} is refused: {error}",
                info.name.escape_debug().to_string()
            );
            storage.events.node(true, "FailedRegistration", message);
            // A registrar exits on this reply.
            drop(
                registrar
                    .notify(Registration {
                        is_registered: false,
                        error,
                    })
                    .await,
            );
            false
        }
    }
}

async fn examine(storage: &Storage, registrar: &Socket, info: &PluginInfo) -> Result<Plugin, String> {
    if info.kind != "CSIPlugin" {
        return Err(format!(
            "skep registers only CSI drivers and device plug-ins, and no {:.100}",
            info.kind
        ));
    }
    if !info
        .versions
        .iter()
        .any(|version| version.trim_start_matches('v').split('.').next() == Some("1"))
    {
        return Err("it does not speak CSI 1.x".to_owned());
    }
    let socket = match info.endpoint.trim_start_matches("unix://") {
        "" => registrar.clone(),
        path => Socket(path.into()),
    };
    let node = socket.node_info().await.map_err(|error| error.to_string())?;
    let driver = NodeCsiDriver {
        name: info.name.clone(),
        node_id: node.node_id,
        topology: node.topology.unwrap_or_default().segments,
        volumes_max: volume_limit(node.volumes_max),
    };
    let problem = driver.problem(&storage.csi.state.locked().labels);
    problem.map_or_else(
        || {
            Ok(Plugin {
                registrar: registrar.0.clone(),
                socket,
                driver,
            })
        },
        Err,
    )
}

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        self.0
            .csi
            .update(|state| state.plugins.retain(|plugin| plugin.registrar != self.1));
    }
}
