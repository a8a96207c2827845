//! [`Source`]: the data that a backup reads and a restore writes, where its files are, and who writes to them.

use std::{
    fs,
    path::{Path, PathBuf},
};

use skep_agent_node::volumes::{tmpfs::mounts_below, walk::there};
use skep_agent_runtime::{Container, VolumeLocation, blocking::blocking};
use skep_api::{PersistentVolume, Time, hash::fnv, host_paths::is_within};
use skep_observe_evidence::place::{Moment, Places};
use skep_proto::{VolumeContent, VolumeUsage};

use super::{
    DIRECTORY, Result, Storage, StorageError,
    backend::{Backend, engine},
    csi,
    error::At,
    id, in_place,
    mounts::Opened,
    pause, space,
};

/// The most mount points in an answer.
const MOUNTS_MAX: usize = 20;

/// Data that can be measured, saved and restored.
#[derive(Debug)]
pub enum Source {
    /// The data of a claim.
    Volume(Box<PersistentVolume>),
    /// A directory or a single file of the node.
    Path(String),
}

impl Source {
    /// Measures the space that the data takes.
    pub async fn usage(&self, storage: &Storage) -> Result<VolumeUsage> {
        if let Self::Volume(volume) = self
            && volume.external().is_some()
        {
            return csi::usage(storage, volume).await;
        }
        let data = self.lock_and_open(storage).await?;
        blocking(move || {
            Ok(VolumeUsage {
                used_bytes: space::used_bytes(&data.path)?,
                free_bytes: space::free_bytes(&data.path)?,
                ..VolumeUsage::default()
            })
        })
        .await
    }

    /// Reports whether there are files, without reading them.
    pub async fn inspect(&self, storage: &Storage) -> Result<VolumeUsage> {
        let mut found = VolumeUsage::default();
        let data = match self.lock_and_open(storage).await {
            Err(StorageError::Missing(_)) => {
                found.set_content(VolumeContent::Missing);
                return Ok(found);
            }
            opened => opened?,
        };
        let (places, path) = (Places::of_agent(&storage.data_dir), self.node_path(storage));
        blocking(move || {
            found.began_millis = path
                .and_then(|path| places.began(&path))
                .map_or(0, Time::as_millis);
            // Half the files of an interrupted restore must not pass for the data.
            let is_interrupted = data.path.join(in_place::STAGING).exists();
            found.set_content(if is_interrupted {
                VolumeContent::Empty
            } else {
                in_place::content(&data.path)?
            });
            let root = data.path.canonicalize().at("resolve", &data.path)?;
            let inner = mounts_below(&root)?.into_iter().filter(|point| *point != root);
            found.mounts = inner
                .take(MOUNTS_MAX)
                .map(|point| point.display().to_string())
                .collect();
            Ok(found)
        })
        .await
    }

    /// Names its lock and its temporary copies.
    pub(super) fn id(&self) -> String {
        match self {
            Self::Volume(volume) => id(volume).to_owned(),
            Self::Path(path) => path_id(path),
        }
    }

    /// The path, also of a `local` or `hostPath` volume. It need not exist.
    pub(super) fn node_path(&self, storage: &Storage) -> Option<PathBuf> {
        match self {
            Self::Path(path) => Some(path.into()),
            Self::Volume(volume) => Backend::of(&storage.data_dir, volume).ok()?.node_path(),
        }
    }

    /// Its files. The caller holds its lock: mounting must not coincide with another mount of a loop file, or with its expansion.
    pub(super) async fn open(&self, storage: &Storage) -> Result<Opened> {
        // The pods may write to another directory than the path now names.
        self.check_place(storage, Moment::InUse).await?;
        let path = match self {
            Self::Path(path) => path.into(),
            Self::Volume(volume) => match Backend::of(&storage.data_dir, volume)? {
                Backend::Docker(own) => docker_directory(storage, &own.name).await?,
                backend => return blocking(move || backend.open()).await,
            },
        };
        let data_dir = storage.data_dir.clone();
        blocking(move || resolve(&path, &data_dir).map(Opened::plain)).await
    }

    /// Fails for a path that does not lead to the disk with its data.
    pub(super) async fn check_place(&self, storage: &Storage, moment: Moment) -> Result<()> {
        let Some(path) = self.node_path(storage) else {
            return Ok(());
        };
        let places = Places::of_agent(&storage.data_dir);
        blocking(move || Ok(places.check(&path, moment)?)).await
    }

    /// Temporary copies are made beside this path: on the volume's own disk, or else in the agent's data directory.
    pub(super) fn scratch_location(&self, storage: &Storage) -> Result<PathBuf> {
        if let Self::Volume(volume) = self
            && let Backend::Directory(directory) = Backend::of(&storage.data_dir, volume)?
            && directory.is_local()
        {
            return Ok(directory.location()?.path.clone());
        }
        Ok(storage.data_dir.join(DIRECTORY).join(self.id()))
    }

    /// The running containers of the pods that may write to it.
    pub(super) async fn writers(&self, storage: &Storage) -> Result<Vec<Container>> {
        let Self::Path(path) = self else {
            return pause::writers(storage, &self.id()).await;
        };
        let mut pods = storage.roster.all();
        pods.retain(|pod| {
            pod.spec
                .data_paths()
                .any(|own| own.is_written && (is_within(&own.path, path) || is_within(path, &own.path)))
        });
        let uids = pods.iter().map(|pod| pod.metadata.uid.clone()).collect();
        pause::running(storage, uids).await
    }

    async fn lock_and_open(&self, storage: &Storage) -> Result<Opened> {
        let _alone = storage.lock(&self.id()).await;
        self.open(storage).await
    }
}

pub(super) fn path_id(path: &str) -> String {
    format!("path-{:016x}", fnv(&[path.as_bytes()]))
}

pub(super) async fn docker_directory(storage: &Storage, name: &str) -> Result<PathBuf> {
    match engine(storage)?.locate_volume(name).await? {
        Some(VolumeLocation::Directory(path)) => Ok(path),
        Some(VolumeLocation::Driver) => Err(StorageError::NotNow(format!(
            "the driver of Docker volume {name} mounts it only in containers: save its data at its source"
        ))),
        None => Err(StorageError::Missing(format!("Docker volume {name}"))),
    }
}

/// Follows symlinks, as the engine does for a mount.
pub(super) fn resolve(path: &Path, data_dir: &Path) -> Result<PathBuf> {
    let resolved = there(fs::canonicalize(path)).at("resolve", path)?;
    let resolved = resolved.ok_or_else(|| StorageError::Missing(path.display().to_string()))?;
    if data_dir
        .canonicalize()
        .is_ok_and(|own| own.starts_with(&resolved))
    {
        return Err(StorageError::NotNow(
            "it contains the agent's own data: name it in the schedule's excludePaths".to_owned(),
        ));
    }
    Ok(resolved)
}
