//! emptyDir volumes.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use skep_api::{Container, EmptyDirVolumeSource, Pod, StorageMedium, Volume, stack::ContainerOptions};

use super::{
    VolumeError,
    ownership::Owner,
    tmpfs,
    walk::{self, Usage},
};

/// Writable for every user.
const MODE: u32 = 0o777;
/// New files inherit the directory's group.
const SET_GID: u32 = 0o2000;
/// Only its owner may remove a file. The default of a tmpfs, which a kubelet and Docker keep; Ruby refuses a `/tmp` without it.
const STICKY: u32 = 0o1000;

pub(super) fn set_up(path: &Path, source: &EmptyDirVolumeSource, owner: Owner) -> Result<(), VolumeError> {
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
    owner.give(path, 0)?;
    let sticky = if source.medium == StorageMedium::Memory {
        STICKY
    } else {
        0
    };
    let mode = MODE | sticky | owner.fs_group.map_or(0, |_| SET_GID);
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
        .map_err(|error| VolumeError::io("open up", path, &error))
}

/// The `tmpfs` mounts that a Compose service has for itself. As in Docker, a restart must not find the old pid files there.
pub(super) fn of_one_run<'a>(pod: &'a Pod, container: &'a Container) -> impl Iterator<Item = &'a Volume> {
    let is_service = ContainerOptions::of(&pod.metadata, &container.name).is_some();
    pod.spec.volumes.iter().filter(move |volume| {
        let users = pod
            .spec
            .all_containers()
            .filter(|user| user.volume_mounts.iter().any(|mount| mount.name == volume.name));
        is_service
            && volume
                .empty_dir
                .as_ref()
                .is_some_and(|source| source.medium == StorageMedium::Memory)
            && users.map(|user| &user.name).eq([&container.name])
    })
}

/// Replaces an emptyDir in memory with an empty one.
pub(super) fn renew(path: &Path, volume: &Volume, owner: Owner) -> Result<(), VolumeError> {
    let Some(source) = &volume.empty_dir else {
        return Ok(());
    };
    tmpfs::unmount_all(path)?;
    set_up(path, source, owner)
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
