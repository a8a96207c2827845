//! The complete specification of a container to create.

use std::{collections::BTreeMap, net::Ipv4Addr, path::PathBuf};

use skep_api::stack::EngineNetwork;

use super::{ContainerId, EngineMount};

/// The complete specification of a container to create.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ContainerSpec {
    /// Unique in the engine.
    pub name: String,
    /// Labels, by which it is found again.
    pub labels: BTreeMap<String, String>,
    /// Name or id of an image that the engine has.
    pub image: String,
    /// The id of the image that was checked. If `image` has come to stand for another, the creation fails with
    /// [`crate::RuntimeError::NotFound`]. Empty for any.
    pub image_id: String,
    /// Replaces the image's entry point where not empty.
    pub entrypoint: Vec<String>,
    /// Replaces the image's command where not empty (and clears it where `entrypoint` is set).
    pub command: Vec<String>,
    /// `NAME=value`.
    pub env: Vec<String>,
    /// Empty: the image's.
    pub working_dir: String,
    /// `user[:group]`, as numbers or names; empty: the image's.
    pub user: String,
    /// Supplementary groups, as numbers or names.
    pub groups: Vec<String>,
    /// Runs the engine's init program as the first process.
    pub init: bool,
    /// Empty: the image's.
    pub stop_signal: String,
    /// Soft and hard limits of its processes, by name.
    pub ulimits: BTreeMap<String, [i64; 2]>,
    /// The most processes and threads; 0: the engine's default.
    pub pids_limit: u32,
    /// Empty if it shares another container's network.
    pub hostname: String,
    /// Its network.
    pub network: NetworkMode,
    /// With [`NetworkMode::None`]: the engine creates the namespace and nothing else, and ignores `dns` and `extra_hosts`.
    pub network_disabled: bool,
    /// Networks of the engine that it joins besides [`Self::network`]. Missing ones are created.
    pub engine_networks: Vec<EngineNetwork>,
    /// Ports that the engine lists without publishing them, such as `80/tcp`.
    pub exposed_ports: Vec<String>,
    /// Published ports.
    pub ports: Vec<PortMapping>,
    /// DNS servers, search domains, options; empty: the engine's default.
    pub dns: (Vec<String>, Vec<String>, Vec<String>),
    /// `name:address`, for /etc/hosts.
    pub extra_hosts: Vec<String>,
    /// Mounted paths.
    pub mounts: Vec<Mount>,
    /// Targets of the read-only mounts whose submounts have to be read-only too.
    pub recursive_read_only: Vec<String>,
    /// Targets of the read-only mounts that cannot have submounts. Docker 25 and later ask the runtime to make all others
    /// recursively read-only, which a crun that was built for older kernels refuses.
    pub flat_mounts: Vec<String>,
    /// Mounted volumes of the engine.
    pub volumes: Vec<EngineMount>,
    /// Device files of the node, mounted at the same paths; a directory stands for the devices in it.
    pub devices: Vec<String>,
    /// Volumes that are block devices, and device files with a path of their own in the container.
    pub block_devices: Vec<BlockDevice>,
    /// Qualified names of CDI devices, if [`super::EngineInfo::has_cdi`].
    pub cdi_devices: Vec<String>,
    /// Annotations for its runtime; engines before Docker 24 drop them.
    pub annotations: BTreeMap<String, String>,
    /// Limits by the file of a block device.
    pub io_limits: BTreeMap<PathBuf, skep_api::IoLimits>,
    /// Ids of its GPUs.
    pub gpus: Vec<String>,
    /// CPUs that it may use, such as `0-2,5`; empty: any.
    pub cpus: String,
    /// Capabilities to add.
    pub cap_add: Vec<String>,
    /// Capabilities to drop.
    pub cap_drop: Vec<String>,
    /// All privileges of the host's root.
    pub privileged: bool,
    /// Mounts the root file system read-only.
    pub read_only_root: bool,
    /// Such as `no-new-privileges`, `seccomp=unconfined`.
    pub security_opt: Vec<String>,
    /// Kernel parameters.
    pub sysctls: BTreeMap<String, String>,
    /// `""`, `host`, or `container:ID`.
    pub pid_mode: String,
    /// `""`, `host`, or `container:ID`.
    pub ipc_mode: String,
    /// Relative weight, 1024 for each CPU; 0: the engine's default.
    pub cpu_shares: i64,
    /// CPU limit in thousandths; 0: none.
    pub cpu_limit_millis: i64,
    /// Memory limit in bytes; 0: none.
    pub memory_limit_bytes: i64,
    /// From [`super::Runtime::ensure_cgroup`]; empty: the engine's default.
    pub cgroup_parent: String,
    /// OOM score adjustment, -1000 to 1000: higher ones are killed first.
    pub oom_score_adj: i64,
    /// One of [`super::EngineInfo::runtimes`]; empty: the engine's default.
    pub runtime: String,
    /// The containers of a group share one shim, the engine's process that supervises them; empty: a shim of its own.
    pub shim_group: String,
    /// Grace period when the engine itself is stopped, in seconds; `None`: the engine's default.
    pub grace_seconds: Option<i64>,
    /// Keeps standard input open.
    pub stdin: bool,
    /// Closes standard input after the first client.
    pub stdin_once: bool,
    /// Allocates a terminal.
    pub tty: bool,
    /// Size limit of its log, which is kept in two files.
    pub log_bytes_max: u64,
}

/// Weight and limits of a container, or of all containers of a pod together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CgroupSpec {
    /// Relative weight, 1024 for each CPU.
    pub cpu_shares: i64,
    /// CPU limit in thousandths; 0: none.
    pub cpu_limit_millis: i64,
    /// Memory limit in bytes; 0: none.
    pub memory_limit_bytes: i64,
}

/// The network of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum NetworkMode {
    /// Nowhere: the agent connects it, or nobody does.
    #[default]
    None,
    /// The node's.
    Host,
    /// A bridge, with a fixed address.
    Bridge {
        /// Its name in the engine.
        network: String,
        /// The pod's address.
        address: Ipv4Addr,
    },
    /// That of another container.
    Container(ContainerId),
}

/// A published port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortMapping {
    /// Port in the container.
    pub container: u16,
    /// Port of the node.
    pub host: u16,
    /// Address of the node; empty: all.
    pub host_ip: String,
    /// `tcp`, `udp` or `sctp`.
    pub protocol: &'static str,
}

/// A path mounted into a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// Path on the node, which has to exist.
    pub source: PathBuf,
    /// Path in the container.
    pub target: String,
    /// True for a read-only mount.
    pub read_only: bool,
    /// `rprivate`, `rslave` or `rshared`.
    pub propagation: &'static str,
}

/// A device of the node in a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockDevice {
    /// The device file on the node.
    pub source: PathBuf,
    /// Its path in the container.
    pub target: String,
    /// True allows only reading.
    pub read_only: bool,
}
