//! emptyDir volumes.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use skep_api::{EmptyDirVolumeSource, StorageMedium, Volume};

use super::{
    VolumeError, ownership, tmpfs,
    walk::{self, Usage},
};

/// Writable for every user.
const MODE: u32 = 0o777;
/// New files inherit the directory's group.
const SET_GID: u32 = 0o2000;
/// Only its owner may remove a file. The default of a tmpfs, which a kubelet and Docker keep; Ruby refuses a `/tmp` without it.
const STICKY: u32 = 0o1000;

pub(super) fn set_up(
    path: &Path,
    source: &EmptyDirVolumeSource,
    fs_group: Option<u32>,
) -> Result<(), VolumeError> {
    let fresh = !path.exists();
    super::make_dir(path)?;
    let fresh = match source.medium {
        StorageMedium::Disk | StorageMedium::Other(_) => fresh,
        StorageMedium::Memory => {
            let size_bytes = source
                .size_limit
                .and_then(|limit| u64::try_from(limit.units()).ok());
            tmpfs::mount(
                path,
                &tmpfs::Options {
                    mode: MODE,
                    size_bytes: size_bytes.filter(|size| *size > 0),
                },
            )?
        }
    };
    if !fresh {
        // Containers have written to it already.
        return Ok(());
    }
    ownership::set_group(path, fs_group)?;
    let sticky = if source.medium == StorageMedium::Memory {
        STICKY
    } else {
        0
    };
    let mode = MODE | sticky | fs_group.map_or(0, |_| SET_GID);
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
        .map_err(|error| VolumeError::io("open up", path, &error))
}

/// True for an emptyDir on disk, not in memory.
pub(super) fn is_on_disk(volume: &Volume) -> bool {
    let source = volume.empty_dir.as_ref();
    source.is_some_and(|source| source.medium == StorageMedium::Disk)
}

/// The reason to evict the pod if an emptyDir on disk exceeds its limit.
pub(super) fn exceeded(path: &Path, volume: &Volume) -> Result<Option<String>, VolumeError> {
    let Some(source) = volume
        .empty_dir
        .as_ref()
        .filter(|source| source.medium == StorageMedium::Disk)
    else {
        return Ok(None);
    };
    let Some(limit) = source.size_limit.filter(|limit| !limit.is_zero()) else {
        return Ok(None);
    };
    let name = &volume.name;
    Ok(
        match walk::usage(path).map_err(|error| VolumeError::io("measure", path, &error))? {
            Usage::Bytes(used) if used <= u64::try_from(limit.units()).unwrap_or(0) => None,
            Usage::Bytes(_) => Some(format!(
                "Usage of EmptyDir volume {name:?} exceeds the limit \"{limit}\"."
            )),
            Usage::Hidden => Some(format!(
                "EmptyDir volume {name:?} has a limit of \"{limit}\", and directories that lie too deep to be measured."
            )),
        },
    )
}
