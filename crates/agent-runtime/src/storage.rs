//! The engine's part in persistent volumes: its own volumes, files of images, and pausing containers for a copy.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use async_trait::async_trait;

use super::RuntimeError;

/// A named volume of the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EngineVolume {
    /// Unique in the engine.
    pub name: String,
    /// The volume driver; empty: the engine's default.
    pub driver: String,
    /// Options of the driver.
    pub options: BTreeMap<String, String>,
    /// The persistent volume that it stands for.
    pub owner: String,
}

/// A named volume mounted into a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EngineMount {
    /// Name of the volume.
    pub name: String,
    /// Path in the container.
    pub target: String,
    /// True for a read-only mount.
    pub read_only: bool,
    /// True fills an empty volume with what the image has at the target.
    pub copy_from_image: bool,
}

/// The engine's part in persistent volumes.
#[async_trait]
pub trait EngineStorage: Send + Sync {
    /// Creates a volume; succeeds if it exists.
    async fn create_volume(&self, volume: &EngineVolume) -> Result<(), RuntimeError>;

    /// True if the volume exists.
    async fn has_volume(&self, name: &str) -> Result<bool, RuntimeError>;

    /// True if a container that has not ended mounts the volume.
    async fn is_volume_busy(&self, name: &str) -> Result<bool, RuntimeError>;

    /// Where the node has the volume's files; `None` if the volume does not exist.
    async fn locate_volume(&self, name: &str) -> Result<Option<VolumeLocation>, RuntimeError>;

    /// Removes a volume that no container has, if it was created for its owner: it has that name, or [`Self::create_volume`] did
    /// not find it there. Succeeds if it does not exist.
    async fn remove_volume(&self, volume: &EngineVolume) -> Result<(), RuntimeError>;

    /// Gives an empty directory of the node the content, owner and mode of a path of an image, if the image has that path.
    async fn copy_from_image(&self, image: &str, path: &str, directory: &Path) -> Result<(), RuntimeError>;

    /// Unpacks all files of an image into a directory of the node.
    async fn unpack_image(&self, image: &str, directory: &Path) -> Result<(), RuntimeError>;

    /// The text of small files of an image; empty for a path that is no regular file there.
    async fn read_from_image(&self, image: &str, paths: &[&str]) -> Result<Vec<String>, RuntimeError>;

    /// Freezes all processes of a container.
    async fn pause(&self, id: &str) -> Result<(), RuntimeError>;

    /// Thaws them; fails if the container is not paused.
    async fn resume(&self, id: &str) -> Result<(), RuntimeError>;

    /// True between [`Self::pause`] and [`Self::resume`].
    fn is_paused(&self, id: &str) -> bool;
}

/// The files of a Docker volume on the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VolumeLocation {
    /// They are always in this directory.
    Directory(PathBuf),
    /// A volume driver mounts the files only for containers, so the node has no directory.
    Driver,
}
