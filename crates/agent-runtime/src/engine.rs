//! Types for the engine itself, its networks and images.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use skep_api::node_limits::Limit;

use super::ContainerId;

/// Version and identity of the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EngineInfo {
    /// Unique id; empty if the engine reports none.
    pub id: String,
    /// Such as `20.10.24`.
    pub version: String,
    /// Its data directory.
    pub root: PathBuf,
    /// The directory of its images and writable layers, if that is another one.
    pub image_root: Option<PathBuf>,
    /// Names of its runtimes, such as `runc` and `nvidia`.
    pub runtimes: Vec<String>,
    /// The runtime of containers that name none.
    pub default_runtime: String,
    /// The version of its shims, if it honours [`super::ContainerSpec::shim_group`].
    pub shim_version: Option<String>,
    /// True if it gives containers SELinux labels.
    pub has_selinux: bool,
    /// True if it honours [`super::ContainerSpec::recursive_read_only`].
    pub has_recursive_read_only: bool,
    /// True if it resolves CDI devices itself.
    pub has_cdi: bool,
    /// With `userns-remap`: the machine's user and group ids of a container's root.
    pub mapped_root: Option<(u32, u32)>,
    /// The limits that it accepts and drops.
    pub unenforced: Vec<Limit>,
    /// Its warnings about its configuration and its machine.
    pub warnings: Vec<String>,
    /// Why pods cannot run on this engine, with the remedy.
    pub unsupported: Option<String>,
}

impl EngineInfo {
    /// A directory on the disk that images fill.
    pub fn image_directory(&self) -> &Path {
        self.image_root.as_deref().unwrap_or(&self.root)
    }
}

/// The bridge network for pods.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Network {
    /// Its name in the engine.
    pub name: String,
    /// Its address range, such as `10.244.0.0/24`.
    pub cidr: String,
    /// The node's address on it.
    pub gateway: Option<Ipv4Addr>,
    /// Labels by which it is recognized.
    pub labels: BTreeMap<String, String>,
    /// Additional labels for a new network; an existing one may have others.
    pub notes: BTreeMap<String, String>,
}

/// An existing network of the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NetworkInfo {
    /// Its name.
    pub name: String,
    /// Its address ranges, such as `10.244.0.0/24`.
    pub cidrs: Vec<String>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its running containers and their addresses.
    pub users: BTreeMap<ContainerId, Option<Ipv4Addr>>,
}

/// Credentials for an image registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Credentials {
    /// Registry host.
    pub server: String,
    /// User name.
    pub username: String,
    /// Password or token.
    pub password: String,
}

impl Credentials {
    /// A user of the image's registry.
    pub fn new(image: &skep_image_registry::Reference, user: skep_image_registry::Credentials) -> Self {
        Self {
            server: skep_image_registry::Credentials::server(image),
            username: user.username,
            password: user.password,
        }
    }
}

/// Resource usage of a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Bytes of memory that cannot be reclaimed without swapping.
    pub memory_bytes: u64,
    /// Processes and threads.
    pub pids: u64,
    /// Bytes on disk: its writable layer and its log.
    pub disk_bytes: u64,
}

/// An image of the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImageInfo {
    /// `sha256:…`
    pub id: String,
    /// Its tags and digests.
    pub names: Vec<String>,
    /// Bytes on disk.
    pub size_bytes: u64,
    /// When it was built, if known.
    pub created: Option<skep_api::Time>,
    /// User in the image's config; empty means root.
    pub user: String,
    /// The program that its containers run, with its first arguments; may be empty.
    pub entrypoint: Vec<String>,
    /// More arguments, or the program where there is no entry point.
    pub command: Vec<String>,
    /// The paths of its `VOLUME`s.
    pub volumes: Vec<String>,
    /// Its `HEALTHCHECK`.
    pub health: skep_api::stack::HealthCheck,
    /// The keys of its `LABEL`s. The engine gives a container each of them that its creation does not set.
    pub label_keys: Vec<String>,
}
