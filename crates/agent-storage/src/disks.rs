//! Watches the file systems that the node uses: that of its data directory, the engine's, and those with the data of volumes and
//! of pods' paths.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use skep_agent_node::spec::absolute;
use skep_agent_runtime::blocking::blocking;
use skep_api::PersistentVolume;
use skep_observe_evidence::disk::{DiskWatch, Need, ROUND_EVERY};
use skep_sys::mountinfo::{self, Mount, mount_of, without_symlinks};
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::{MissedTickBehavior, interval, timeout},
};

use super::{
    Storage,
    backend::Backend,
    places::PlaceWatch,
    read_only::{self, Access},
};

/// How long a round waits for the symlinks of new paths to be followed.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The mount points to check, by their `MAJOR:MINOR`.
type FileSystems = BTreeMap<String, Vec<(PathBuf, Need)>>;

/// The watches of the node's file systems.
#[derive(Default)]
pub(super) struct Disks {
    /// By `MAJOR:MINOR`.
    watches: BTreeMap<String, DiskWatch>,
    paths: BTreeMap<PathBuf, Resolution>,
}

/// A path without its symlinks. Following them may hang, so it is done once, and on a thread of its own.
enum Resolution {
    Pending(JoinHandle<PathBuf>),
    Done(PathBuf),
}

/// Runs for ever. With a simulated engine, the node uses no disk of this machine.
pub async fn watch_disks(storage: Arc<Storage>) {
    if storage.runtime.stats().is_none() {
        return std::future::pending().await;
    }
    let mut disks = Disks::default();
    let mut places = PlaceWatch::default();
    let mut ticks = interval(ROUND_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        places.round(&storage, data_paths(&storage));
        disks.round(&storage).await;
    }
}

impl Disks {
    /// Checks all file systems side by side.
    pub(super) async fn round(&mut self, storage: &Storage) {
        let paths = self.resolve(used_paths(storage)).await;
        let Ok(used) = blocking(move || read_file_systems(&paths)).await else {
            return;
        };
        for device in used.keys() {
            let ledger = storage.csi.health.evidence.clone();
            self.watches
                .entry(device.clone())
                .or_insert_with(|| DiskWatch::new(ledger));
        }
        self.watches
            .retain(|device, watch| used.contains_key(device) || watch.is_busy());
        let watches = self.watches.iter_mut();
        join_all(watches.map(|(device, watch)| watch.round(used.get(device).map_or(&[], Vec::as_slice))))
            .await;
    }

    /// A path whose resolution hangs stands for itself meanwhile.
    async fn resolve(&mut self, mut paths: Vec<(PathBuf, Need)>) -> Vec<(PathBuf, Need)> {
        let used = BTreeMap::from_iter(paths.iter().cloned());
        self.paths
            .retain(|path, resolution| used.contains_key(path) || resolution.is_busy());
        for path in used.into_keys() {
            let resolve = || {
                Resolution::Pending(spawn_blocking({
                    let path = path.clone();
                    move || without_symlinks(&path)
                }))
            };
            self.paths.entry(path.clone()).or_insert_with(resolve);
        }
        let _ = timeout(
            RESOLVE_TIMEOUT,
            join_all(self.paths.values_mut().map(Resolution::finish)),
        )
        .await;
        for (path, _) in &mut paths {
            if let Some(Resolution::Done(resolved)) = self.paths.get(path) {
                path.clone_from(resolved);
            }
        }
        paths
    }
}

impl Resolution {
    fn is_busy(&self) -> bool {
        matches!(self, Self::Pending(task) if !task.is_finished())
    }

    async fn finish(&mut self) {
        if let Self::Pending(task) = self {
            *self = Self::Done(task.await.unwrap_or_default());
        }
    }
}

/// The node's own directories come first: the first path on a file system gives it its name.
fn used_paths(storage: &Storage) -> Vec<(PathBuf, Need)> {
    let engine = storage.csi.health.engine();
    let own = [&storage.data_dir, &engine.root]
        .into_iter()
        .chain(&engine.image_root);
    let mut paths = Vec::from_iter(
        own.filter(|path| path.is_absolute())
            .map(|path| (path.clone(), Need::Write)),
    );
    paths.extend(data_paths(storage));
    paths
}

/// The paths with the data of volumes and of pods.
fn data_paths(storage: &Storage) -> Vec<(PathBuf, Need)> {
    let mut pods = storage.roster.all();
    pods.retain(|pod| !pod.is_terminal());
    let assigned = storage.objects.volumes().into_iter();
    let node = &storage.config.node_name;
    let here = |volume: &Arc<PersistentVolume>| {
        let mut copies = volume.replication().into_iter().flat_map(|record| &record.copies);
        volume.home() == Some(node) || copies.any(|copy| copy.node == *node)
    };
    let claims = pods.iter().flat_map(|pod| pod.claims());
    let mounted = claims.filter_map(|key| {
        storage
            .objects
            .volume(&storage.objects.claim(&key)?.spec.volume_name)
    });
    let volumes = assigned.filter(here).chain(mounted);
    let mut paths = Vec::from_iter(volumes.filter_map(|volume| path_of(&storage.data_dir, &volume)));
    for mounted in pods.iter().flat_map(|pod| pod.spec.data_paths()) {
        let need = if mounted.is_written {
            Need::WriteUnlessAlwaysReadOnly
        } else {
            Need::Read
        };
        paths.push((mounted.path.into(), need));
    }
    paths
}

/// `None` for a volume in the node's own directories, or on no disk of the node.
fn path_of(data_dir: &Path, volume: &PersistentVolume) -> Option<(PathBuf, Need)> {
    match Backend::of(data_dir, volume).ok()? {
        Backend::Directory(directory) if directory.is_local() => {
            let path = directory.source.attribute("path");
            (!path.is_empty()).then(|| (path.into(), Need::Write))
        }
        Backend::Local(path) => Some((path, Need::WriteUnlessAlwaysReadOnly)),
        Backend::HostPath(source) => Some((absolute(&source.path).into(), Need::WriteUnlessAlwaysReadOnly)),
        _ => None,
    }
}

/// A file system that the kernel has made read-only was not meant to be so, even if this agent has never seen it writable. Blocks.
fn read_file_systems(paths: &[(PathBuf, Need)]) -> std::io::Result<FileSystems> {
    let mut used = file_systems(&mountinfo::read()?, paths);
    let mut table = None;
    for (device, points) in &mut used {
        for (_, need) in points {
            if *need == Need::WriteUnlessAlwaysReadOnly
                && read_only::access(table.get_or_insert_with(read_only::table), device) == Access::Failed
            {
                *need = Need::Write;
            }
        }
    }
    Ok(used)
}

/// Mount points are checked in place of the paths: they are few, and a program that watches its directory notices nothing.
fn file_systems(mounts: &[Mount], paths: &[(PathBuf, Need)]) -> FileSystems {
    let mut used = FileSystems::new();
    for (path, need) in paths {
        let Some(mount) = mount_of(mounts, path) else {
            continue;
        };
        let points = used.entry(mount.device.clone()).or_default();
        match points.iter_mut().find(|(point, _)| *point == mount.point) {
            Some((_, known)) => *known = (*known).max(*need),
            None => points.push((mount.point.clone(), *need)),
        }
    }
    used
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_grouped_by_file_system_with_the_highest_need_of_each_mount() {
        let mounts = [
            ("8:1", "/"),
            ("8:2", "/srv"),
            ("8:3", "/srv"),
            ("8:3", "/data"),
            ("8:4", "/unused"),
        ];
        let mounts = mounts.map(|(device, point)| Mount {
            device: device.to_owned(),
            point: point.into(),
            ..Mount::default()
        });
        let paths = [
            ("/var/lib/skep", Need::Write),
            ("/srv2", Need::Read),
            ("/srv/www", Need::Read),
            ("/srv/db", Need::WriteUnlessAlwaysReadOnly),
            ("/data", Need::Read),
        ];
        let used = file_systems(&mounts, &paths.map(|(path, need)| (path.into(), need)));
        assert_eq!(
            format!("{used:?}"),
            r#"{"8:1": [("/", Write)], "8:3": [("/srv", WriteUnlessAlwaysReadOnly), ("/data", Read)]}"#
        );
    }
}
