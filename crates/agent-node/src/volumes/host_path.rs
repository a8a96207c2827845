//! hostPath volumes.

use std::{
    fs::{self, Metadata, OpenOptions},
    io,
    os::unix::fs::FileTypeExt,
    path::Path,
};

use skep_api::{Container, HostPathType, HostPathVolumeSource, Pod, stack::CONTAINER_OPTIONS};

use super::VolumeError;
use crate::spec::absolute;

/// Checks the type of the path, and creates it if that is allowed.
pub fn check(source: &HostPathVolumeSource) -> Result<(), VolumeError> {
    let path = absolute(&source.path);
    let path = Path::new(&path);
    let wanted = wanted(source.r#type);
    match fs::metadata(path) {
        Ok(meta) if is(&meta, source.r#type) => Ok(()),
        Ok(_) => Err(VolumeError::HostPath {
            path: source.path.clone(),
            wanted,
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => make(source, path, wanted),
        Err(error) => Err(VolumeError::io("look at", path, &error)),
    }
}

/// True for a volume that stands for a device or for the engine's networks. A directory must not take an unplugged device's place.
pub(super) fn only_grants(pod: &Pod, volume: &str) -> bool {
    let mut mounts = pod
        .spec
        .all_containers()
        .flat_map(|container| &container.volume_mounts);
    pod.metadata.annotations.contains_key(CONTAINER_OPTIONS) && mounts.all(|mount| mount.name != volume)
}

/// The paths to which the container writes data.
pub(super) fn with_data<'a>(pod: &'a Pod, container: &'a Container) -> impl Iterator<Item = String> + 'a {
    let written = container.volume_mounts.iter().filter(|mount| !mount.read_only);
    written.filter_map(|mount| {
        let volume = pod.spec.volumes.iter().find(|volume| volume.name == mount.name)?;
        let path = absolute(&volume.host_path.as_ref()?.path);
        let is_data = pod
            .spec
            .data_paths()
            .any(|data| Path::new(&data.path) == Path::new(&path));
        is_data.then_some(path)
    })
}

fn make(source: &HostPathVolumeSource, path: &Path, wanted: &'static str) -> Result<(), VolumeError> {
    let made = match source.r#type {
        HostPathType::Unset | HostPathType::DirectoryOrCreate => fs::create_dir_all(path),
        HostPathType::FileOrCreate => OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)
            .map(drop),
        _ => {
            return Err(VolumeError::HostPath {
                path: source.path.clone(),
                wanted,
            });
        }
    };
    made.map_err(|error| VolumeError::io("create", path, &error))
}

fn is(meta: &Metadata, wanted: HostPathType) -> bool {
    let kind = meta.file_type();
    match wanted {
        HostPathType::Unset => true,
        HostPathType::DirectoryOrCreate | HostPathType::Directory => kind.is_dir(),
        HostPathType::FileOrCreate | HostPathType::File => kind.is_file(),
        HostPathType::Socket => kind.is_socket(),
        HostPathType::CharDevice => kind.is_char_device(),
        HostPathType::BlockDevice => kind.is_block_device(),
    }
}

fn wanted(wanted: HostPathType) -> &'static str {
    match wanted {
        HostPathType::Unset => "path",
        HostPathType::DirectoryOrCreate | HostPathType::Directory => "directory",
        HostPathType::FileOrCreate | HostPathType::File => "file",
        HostPathType::Socket => "socket file",
        HostPathType::CharDevice => "character device",
        HostPathType::BlockDevice => "block device",
    }
}
