//! Where the data of a persistent volume is.

use std::{
    os::unix::fs::FileTypeExt,
    path::{Path, PathBuf},
};

use skep_agent_node::{
    spec::absolute,
    volumes::{host_path, tmpfs::is_mount_point},
};
use skep_agent_runtime::{EngineStorage, EngineVolume};
use skep_api::{HostPathVolumeSource, NfsVolumeSource, PersistentVolume, StorageDriver, VolumeMode};

use super::{Result, Storage, StorageError, directory::Directory, id, mounts::Opened, users};

#[derive(Clone, Debug)]
pub(super) enum Backend {
    Directory(Directory),
    Docker(EngineVolume),
    Export {
        data_dir: PathBuf,
        source: NfsVolumeSource,
        mount_options: Vec<String>,
    },
    Local(PathBuf),
    /// A `local` volume with the volume mode `Block`.
    Device(PathBuf),
    HostPath(HostPathVolumeSource),
    /// Wherever a CSI driver has published the volume with this id.
    Csi {
        data_dir: PathBuf,
        id: String,
    },
}

impl Backend {
    pub(super) fn of(data_dir: &Path, volume: &PersistentVolume) -> Result<Self> {
        let spec = &volume.spec;
        let data_dir = data_dir.to_owned();
        if volume.external().is_some() {
            return Ok(Self::Csi {
                data_dir,
                id: id(volume).to_owned(),
            });
        }
        if spec.volume_mode == VolumeMode::Block {
            if let Some(source) = &spec.local {
                return Ok(Self::Device(absolute(&source.path).into()));
            }
            let name = &volume.metadata.name;
            return Err(StorageError::NotNow(format!(
                "volume {name} has the volumeMode Block, which needs the source local or a CSI driver"
            )));
        }
        let mount_options = spec.mount_options.clone();
        Ok(match (volume.driver(), &spec.nfs, &spec.local, &spec.host_path) {
            (Some((StorageDriver::Docker, source)), ..) => {
                let options = source.volume_attributes.iter();
                let options = options
                    .filter_map(|(name, value)| Some((name.strip_prefix("opt.")?.to_owned(), value.clone())));
                Self::Docker(EngineVolume {
                    name: source.volume_handle.clone(),
                    driver: source.attribute("driver").to_owned(),
                    options: options.collect(),
                    owner: volume.metadata.name.clone(),
                })
            }
            (Some((_, source)), ..) => Self::Directory(Directory {
                data_dir,
                source: source.clone(),
                mount_options,
            }),
            (_, Some(source), ..) => Self::Export {
                data_dir,
                source: source.clone(),
                mount_options,
            },
            (_, _, Some(source), _) => Self::Local(absolute(&source.path).into()),
            (.., Some(source)) => Self::HostPath(source.clone()),
            _ => {
                return Err(StorageError::NotNow(format!(
                    "volume {} needs the driver {}, which this node does not have",
                    volume.metadata.name,
                    spec.foreign.name().unwrap_or("of a newer agent")
                )));
            }
        })
    }

    /// The volume's files; blocks.
    pub(super) fn open(&self) -> Result<Opened> {
        match self {
            Self::Directory(directory) => directory.open(),
            Self::Docker(_) => Err(StorageError::NotWithDocker("reading files outside a container")),
            Self::Export {
                data_dir,
                source,
                mount_options,
            } => Opened::nfs(data_dir, &source.server, &source.path, mount_options),
            Self::Csi { data_dir, id } => published(data_dir, id),
            Self::Local(path) if path.is_dir() => Ok(Opened::plain(path)),
            Self::Device(_) => Err(StorageError::NotNow(
                "it is a block device, which has no files".to_owned(),
            )),
            Self::Local(path) if is_block_device(path) => Err(StorageError::NotNow(format!(
                "{} is a block device, which skep neither formats nor mounts: mount it and name that directory, or use the volumeMode Block",
                path.display()
            ))),
            Self::Local(path) => Err(StorageError::Missing(format!("directory {}", path.display()))),
            Self::HostPath(source) => {
                Ok(host_path::check(source).map(|()| Opened::plain(absolute(&source.path)))?)
            }
        }
    }

    /// The path of a `local` or `hostPath` volume. It need not exist.
    pub(super) fn node_path(&self) -> Option<PathBuf> {
        match self {
            Self::Local(path) => Some(path.clone()),
            Self::HostPath(source) => Some(absolute(&source.path).into()),
            _ => None,
        }
    }

    /// As in Kubernetes, `fsGroup` leaves NFS and host paths alone.
    pub(super) fn takes_fs_group(&self) -> bool {
        matches!(self, Self::Local(_)) || matches!(self, Self::Directory(directory) if directory.is_local())
    }
}

pub(super) fn is_block_device(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|found| found.file_type().is_block_device())
}

fn published(data_dir: &Path, id: &str) -> Result<Opened> {
    for publication in users::of(data_dir, id)?.into_iter().filter_map(|user| user.csi) {
        if publication.is_block {
            return Err(StorageError::NotNow(
                "it is a block device, which has no files: take a VolumeSnapshot".to_owned(),
            ));
        }
        if is_mount_point(&publication.target)? {
            return Ok(Opened::plain(publication.target));
        }
    }
    Err(StorageError::NotPublished)
}

pub(super) fn engine(storage: &Storage) -> Result<&dyn EngineStorage> {
    storage
        .runtime
        .storage()
        .ok_or_else(|| StorageError::NotNow("this engine has no volumes".to_owned()))
}

/// A Docker volume of one node has to be there; one that every node reaches is made known to this engine.
pub(super) async fn check_docker(
    storage: &Storage,
    volume: &PersistentVolume,
    own: &EngineVolume,
) -> Result<()> {
    if volume
        .driver()
        .is_some_and(|(driver, source)| !driver.is_node_local(&source.volume_attributes))
    {
        return Ok(engine(storage)?.create_volume(own).await?);
    }
    let exists = engine(storage)?.has_volume(&own.name).await?;
    exists
        .then_some(())
        .ok_or_else(|| StorageError::Missing(format!("Docker volume {}", own.name)))
}
