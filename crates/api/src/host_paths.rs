//! The paths of a node that pods mount, and which of them can hold their data.

use std::path::{Path, PathBuf};

use crate::{HostPathType, PodSpec};

/// Paths that every machine has, and that hold no data of a service.
const OF_SYSTEM: [&str; 13] = [
    "/dev",
    "/proc",
    "/sys",
    "/boot",
    "/lib/modules",
    "/etc/localtime",
    "/etc/timezone",
    "/run/dbus",
    "/run/udev",
    "/var/run/dbus",
    "/var/lib/docker",
    "/var/lib/kubelet",
    "/tmp/.X11-unix",
];
/// The same, for a service that only reads them.
const OF_SYSTEM_IF_READ: [&str; 7] = [
    "/etc",
    "/usr",
    "/lib",
    "/run",
    "/var/run",
    "/var/log",
    "/var/lib/dbus",
];

/// A `hostPath` volume that a container mounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MountedPath {
    /// Absolute, without repeated or trailing slashes.
    pub path: String,
    /// False if all mounts are read-only.
    pub is_written: bool,
}

impl PodSpec {
    /// True if a `hostPath` volume has this path, mounted or not.
    pub fn lists_host_path(&self, path: &str) -> bool {
        let mut sources = self.volumes.iter().flat_map(|volume| &volume.host_path);
        sources.any(|source| source.path == path)
    }

    /// The mounted `hostPath` volumes, without sockets, devices and the system's paths.
    pub fn data_paths(&self) -> impl Iterator<Item = MountedPath> {
        self.volumes.iter().filter_map(|volume| {
            let source = volume.host_path.as_ref()?;
            let mounts = self
                .all_containers()
                .flat_map(|container| &container.volume_mounts);
            let own = mounts.filter(|mount| mount.name == volume.name);
            let is_written = own.map(|mount| !mount.read_only).max()?;
            let path = PathBuf::from_iter(Path::new("/").join(&source.path).components())
                .display()
                .to_string();
            let is_special = matches!(
                source.r#type,
                HostPathType::Socket | HostPathType::CharDevice | HostPathType::BlockDevice
            );
            (!is_special && !is_of_system(&path, !is_written)).then_some(MountedPath { path, is_written })
        })
    }
}

/// True for a socket, and for a path that every machine has.
pub fn is_of_system(path: &str, read_only: bool) -> bool {
    let is_in = |roots: &[&str]| roots.iter().any(|root| is_within(path, root));
    [".sock", ".socket"].iter().any(|suffix| path.ends_with(suffix))
        || matches!(path, "/" | "/run" | "/var/run")
        || is_in(&OF_SYSTEM)
        || read_only && is_in(&OF_SYSTEM_IF_READ)
}

/// True if the path is at or below the root.
pub fn is_within(path: &str, root: &str) -> bool {
    Path::new(path).starts_with(root)
}
