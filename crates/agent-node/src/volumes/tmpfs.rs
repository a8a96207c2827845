//! File systems in memory (tmpfs), and the mount table.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use nix::mount::{MntFlags, MsFlags, mount as mount_at, umount2};
use skep_sys::mountinfo;

use super::{VolumeError, mount_points};

pub(super) struct Options {
    /// Permission bits of the root directory.
    pub(super) mode: u32,
    /// Size limit; default: half of the node's memory.
    pub(super) size_bytes: Option<u64>,
}

/// Mounts a tmpfs on a directory. False if there is one already.
pub(super) fn mount(path: &Path, options: &Options) -> Result<bool, VolumeError> {
    if is_mounted(path)? {
        return Ok(false);
    }
    let mut data = format!("mode={:o}", options.mode);
    if let Some(size) = options.size_bytes {
        data.push_str(&format!(",size={size}"));
    }
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    mount_at(Some("tmpfs"), path, Some("tmpfs"), flags, Some(data.as_str()))
        .map_err(|error| VolumeError::errno("mount memory on", path, error))?;
    Ok(true)
}

/// Unmounts everything at or below a path.
///
/// Mounts shared with the node (`mountPropagation: Bidirectional`) are made private first: otherwise the unmount would
/// propagate to the node's own mounts.
pub(super) fn unmount_all(path: &Path) -> Result<(), VolumeError> {
    if let Some(points) = mount_points::outermost(&resolved(path)?) {
        // A lazy unmount takes the mounts within along, but may uncover others.
        unmount_points(&points)?;
        if points.is_empty() || !has_mounts(path)? {
            return Ok(());
        }
    }
    unmount_points(&mounts_below(path)?)?;
    match mounts_below(path)?.first() {
        Some(point) => Err(VolumeError::StillMounted(point.display().to_string())),
        None => Ok(()),
    }
}

/// As [`unmount_all`], for mount points in the order of mounting.
pub(super) fn unmount_points(points: &[PathBuf]) -> Result<(), VolumeError> {
    for point in points {
        match mount_at(
            None::<&str>,
            point,
            None::<&str>,
            MsFlags::MS_PRIVATE | MsFlags::MS_REC,
            None::<&str>,
        ) {
            // Not mounted any more, or gone.
            Ok(()) | Err(nix::errno::Errno::EINVAL | nix::errno::Errno::ENOENT) => {}
            Err(error) => return Err(VolumeError::errno("make private", point, error)),
        }
    }
    points.iter().rev().try_for_each(|point| unmount(point))
}

/// Unmounts lazily, even if the mount is in use.
pub(super) fn unmount(path: &Path) -> Result<(), VolumeError> {
    match umount2(path, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW) {
        // Not mounted any more, or gone.
        Ok(()) | Err(nix::errno::Errno::EINVAL | nix::errno::Errno::ENOENT) => Ok(()),
        Err(error) => Err(VolumeError::errno("unmount", path, error)),
    }
}

/// True if something is mounted at or below the path.
pub fn has_mounts(path: &Path) -> Result<bool, VolumeError> {
    let points = mount_points::outermost(&resolved(path)?).map_or_else(|| mounts_below(path), Ok)?;
    Ok(!points.is_empty())
}

/// The mount points at or below a path, in the order of mounting.
pub fn mounts_below(path: &Path) -> Result<Vec<PathBuf>, VolumeError> {
    mounts(path, None)
}

/// Lazily unmounts the device `MAJOR:MINOR` wherever it is mounted below the directory.
pub fn unmount_device(path: &Path, device: &str) -> Result<(), VolumeError> {
    mounts(path, Some(device))?
        .iter()
        .rev()
        .try_for_each(|point| unmount(point))
}

fn mounts(path: &Path, device: Option<&str>) -> Result<Vec<PathBuf>, VolumeError> {
    let path = resolved(path)?;
    let rows = table()?.into_iter();
    let rows = rows.filter(|row| device.is_none_or(|device| device == row.device));
    Ok(rows
        .map(|row| row.point)
        .filter(|point| point.starts_with(&path))
        .collect())
}

/// True if something is mounted at the path, also a directory of the same file system. The mount may be one whose server is gone.
pub fn is_mount_point(path: &Path) -> Result<bool, VolumeError> {
    let Some((parent, name)) = path
        .parent()
        .filter(|parent| parent.exists())
        .zip(path.file_name())
    else {
        return Ok(false);
    };
    let path = resolved(parent)?.join(name);
    match mount_points::is_one(&path) {
        Some(is_one) => Ok(is_one),
        None => Ok(table()?.iter().any(|row| row.point == path)),
    }
}

/// True if mounts below the directory propagate to its copies in other namespaces, and back.
pub fn is_shared(path: &Path) -> Result<bool, VolumeError> {
    let path = resolved(path)?;
    let above = table()?.into_iter().filter(|row| path.starts_with(&row.point));
    Ok(above
        .max_by_key(|row| row.point.as_os_str().len())
        .is_some_and(|row| row.is_shared))
}

fn table() -> Result<Vec<mountinfo::Mount>, VolumeError> {
    mountinfo::read().map_err(|error| VolumeError::io("read", Path::new(mountinfo::PATH), &error))
}

/// The mount table has resolved paths.
fn resolved(path: &Path) -> Result<PathBuf, VolumeError> {
    fs::canonicalize(path).map_err(|error| VolumeError::io("look at", path, &error))
}

/// True if something is mounted within the directory.
pub fn has_submounts(path: &Path) -> Result<bool, VolumeError> {
    let own = resolved(path)?;
    Ok(mounts_below(&own)?.iter().any(|point| *point != own))
}

fn is_mounted(path: &Path) -> Result<bool, VolumeError> {
    let device = |path: &Path| {
        fs::metadata(path)
            .map(|meta| meta.dev())
            .map_err(|error| VolumeError::io("look at", path, &error))
    };
    let parent = path.parent().expect("a volume lies below the pod's directory");
    Ok(device(path)? != device(parent)?)
}
