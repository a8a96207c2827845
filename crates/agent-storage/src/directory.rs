//! Volumes of the local, replicated and NFS drivers: `ROOT/HANDLE/data`, or the directory `data` inside `ROOT/HANDLE/disk.img`. All calls block.

use std::{
    fs::{self, File},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Stdio,
};

use nix::unistd::syncfs;
use skep_agent_node::{clock, volumes::walk};
use skep_api::{CsiVolumeSource, StorageDriver, VolumeLimit};
use skep_observe_evidence::place::{Moment, Places};
use skep_sys::file::{Durability, rename, sync_dir};

use super::{
    Result, StorageError,
    error::At,
    loop_file::{self, IMAGE, Layout},
    mounts::{Opened, unique_directory},
    program, quota,
    replication::{self, Content},
};

const DATA: &str = "data";

/// The place of a volume, which need not exist.
#[derive(Clone, Debug)]
pub(super) struct Directory {
    pub(super) data_dir: PathBuf,
    pub(super) source: CsiVolumeSource,
    pub(super) mount_options: Vec<String>,
}

/// A volume that is being filled. Dropping it discards it; the order of the fields is that of unmounting.
#[derive(Debug)]
pub(super) struct Draft {
    pub(super) data: Opened,
    scratch: Scratch,
    target: Opened,
}

/// A temporary directory; dropping it removes it.
#[derive(Debug)]
pub(super) struct Scratch {
    pub(super) path: PathBuf,
}

impl Directory {
    pub(super) fn is_local(&self) -> bool {
        self.source.attribute("server").is_empty()
    }

    pub(super) fn exists(&self) -> Result<bool> {
        let location = self.location()?;
        location.path.try_exists().at("look at", &location.path)
    }

    /// The volume's files.
    pub(super) fn open(&self) -> Result<Opened> {
        let location = self.existing()?;
        if self.is_replicated() {
            let device = PathBuf::from(replication::device(&self.slot_owner())?);
            return Ok(Opened::ext4(&self.data_dir, &device, &self.mount_options)?.join(DATA));
        }
        self.data_in(location)
    }

    /// Begins an empty volume that every user can write to.
    pub(super) fn draft(&self, bytes: u64, layout: Layout) -> Result<Draft> {
        let target = self.location()?;
        let scratch = Scratch::beside(&target.path, "new")?;
        if self.is_loop() {
            loop_file::create(&scratch.path.join(IMAGE), bytes, layout)?;
        } else if self.wants_quota() && quota::begin(&scratch.path).is_some() {
            quota::limit(&scratch.path, bytes);
        }
        if self.is_replicated() {
            replication::add_metadata(&scratch.path, bytes, Content::Data)?;
        }
        let data = self.data_in(Opened::plain(&scratch.path))?;
        fs::create_dir(&data.path).at("create", &data.path)?;
        fs::set_permissions(&data.path, fs::Permissions::from_mode(0o777)).at("open up", &data.path)?;
        Ok(Draft {
            data,
            scratch,
            target,
        })
    }

    /// Creates the second copy of a replicated volume, in place of what is left of an earlier one.
    pub(super) fn create_blank(&self, bytes: u64) -> Result<()> {
        self.erase()?;
        let target = self.location()?;
        let scratch = Scratch::beside(&target.path, "new")?;
        loop_file::reserve(&scratch.path.join(IMAGE), loop_file::image_bytes(bytes))?;
        replication::add_metadata(&scratch.path, bytes, Content::Blank)?;
        scratch.commit(&target.path)
    }

    /// Gives the volume this size; returns how it is enforced.
    pub(super) fn resize(&self, bytes: u64) -> Result<VolumeLimit> {
        let location = self.existing()?;
        if self.is_loop() {
            return loop_file::grow(&location.path.join(IMAGE), bytes).map(|()| VolumeLimit::Loop);
        }
        let is_limited = self.wants_quota() && quota::limit(&location.path, bytes).is_some();
        Ok(if is_limited {
            VolumeLimit::Quota
        } else {
            VolumeLimit::None
        })
    }

    /// Erases the volume and the remains of interrupted work on it; idempotent.
    pub(super) fn erase(&self) -> Result<()> {
        let location = self.location()?;
        quota::limit(&location.path, 0);
        let all = [
            sibling(&location.path, "new"),
            sibling(&location.path, "backup"),
            location.path.clone(),
        ];
        all.iter()
            .try_for_each(|path| walk::remove(path).at("remove", path))
    }

    pub(super) fn location(&self) -> Result<Opened> {
        let server = self.source.attribute("server");
        let path = self.source.attribute("path");
        let root = if !server.is_empty() {
            Opened::nfs(
                &self.data_dir,
                server,
                self.source.attribute("share"),
                &self.mount_options,
            )?
        } else if path.is_empty() {
            Opened::plain(self.data_dir.join(super::DIRECTORY))
        } else {
            // The path is not created: its disk may only be unmounted.
            fs::metadata(path).at("find the class's path", Path::new(path))?;
            Places::of_agent(&self.data_dir).enter(Path::new(path), Moment::Start, clock::now())?;
            Opened::plain(path)
        };
        Ok(root.join(&self.source.volume_handle))
    }

    fn existing(&self) -> Result<Opened> {
        let location = self.location()?;
        let content = location.path.join(if self.is_loop() { IMAGE } else { DATA });
        match content.try_exists().at("look at", &content)? {
            true => Ok(location),
            false if self.is_local() => Err(StorageError::Missing(content.display().to_string())),
            false => Err(StorageError::Missing(format!(
                "directory {} in the export",
                self.source.volume_handle
            ))),
        }
    }

    /// The files are one level down, where pods do not see `lost+found`: databases refuse a directory that is not empty.
    fn data_in(&self, location: Opened) -> Result<Opened> {
        if self.is_loop() {
            return Ok(
                Opened::image(&self.data_dir, &location.path.join(IMAGE), &self.mount_options)?.join(DATA),
            );
        }
        Ok(location.join(DATA))
    }

    /// Identifies the volume among the DRBD slots of this machine.
    pub(super) fn slot_owner(&self) -> PathBuf {
        replication::owner(&self.data_dir, &self.source.volume_handle)
    }

    pub(super) fn is_replicated(&self) -> bool {
        self.source.driver == StorageDriver::Replicated.name()
    }

    pub(super) fn is_loop(&self) -> bool {
        self.is_replicated() || self.source.attribute("limit") == "loop"
    }

    fn wants_quota(&self) -> bool {
        self.is_local() && self.source.attribute("limit") != "none"
    }
}

impl Draft {
    /// Makes the volume exist, durably and at once.
    pub(super) fn commit(self) -> Result<()> {
        let open = |path: &Path| File::open(path).at("open", path);
        let data = &self.data.path;
        let target = &self.target.path;
        // Flushing a whole file system takes long on a busy node, and an empty volume does not need it.
        if fs::read_dir(data).at("list", data)?.next().is_some() {
            syncfs(open(data)?).at("flush", data)?;
        }
        open(data)?.sync_all().at("flush", data)?;
        self.scratch.commit(target)
    }
}

impl Scratch {
    /// Gives the directory its final name, durably.
    fn commit(&self, target: &Path) -> Result<()> {
        rename(&self.path, target, Durability::Cached).at("create", target)?;
        target
            .ancestors()
            .take(2)
            .try_for_each(|directory| sync_dir(directory).at("flush", directory))
    }

    /// Replaces the previous one of this purpose. The name is new: a program of a killed agent may still write to the old one.
    pub(super) fn beside(location: &Path, purpose: &str) -> Result<Self> {
        let parent = sibling(location, purpose);
        walk::remove(&parent).at("remove", &parent)?;
        Self::within(&parent)
    }

    /// Beside those of other backups of the volume.
    pub(super) fn for_backup(location: &Path) -> Result<Self> {
        Self::within(&sibling(location, "backup"))
    }

    /// The parent is created, and goes with its last scratch directory.
    pub(super) fn within(parent: &Path) -> Result<Self> {
        Ok(Self {
            path: unique_directory(parent)?,
        })
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = walk::remove(&self.path) {
            tracing::warn!(path = %self.path.display(), %error, "cannot remove a temporary directory");
        }
        // Fails while another backup has its copy there.
        drop(self.path.parent().map(fs::remove_dir));
    }
}

/// Handles do not begin with a dot.
pub(super) fn sibling(location: &Path, purpose: &str) -> PathBuf {
    location.with_file_name(format!(
        ".{}.{purpose}",
        location.file_name().unwrap_or_default().display()
    ))
}

/// Copies with owners, times, links, holes and extended attributes; by reflink where the file system can.
/// Does not block; dropping the future kills the copy.
pub(super) async fn copy(from: &Path, to: &Path) -> Result<()> {
    let mut cp = tokio::process::Command::from(program::command("cp"));
    cp.args([
        "--archive",
        "--one-file-system",
        "--reflink=auto",
        "--no-target-directory",
        "--",
    ]);
    cp.arg(from.join("."))
        .arg(to)
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    program::outcome("cp", cp.output().await).map(drop)
}
