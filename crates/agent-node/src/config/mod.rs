//! Configuration of an agent: node name, data directory, servers, thresholds.

mod devices;
mod eviction;
mod ingress;
mod isolation;
mod signal;

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use skep_api::{ResourceList, StringMap, Taint};
use skep_net_dns::DomainServers;
use skep_pki::Wire;
use skep_sys::file::{Durability, Mode, replace};

pub use self::{
    devices::{Declared, DeviceDeclaration, GPU, GpuConfig},
    eviction::{EvictionConfig, SoftThreshold},
    ingress::IngressConfig,
    isolation::IsolationConfig,
    signal::{Amount, Signal, parse_grace_periods, parse_thresholds},
};
pub use self::{
    devices::{check_resource_name, shared_ids},
    signal::Pressure,
};

/// Configuration of an agent. Start from [`AgentConfig::default`].
#[derive(Clone, Debug, PartialEq)]
pub struct AgentConfig {
    /// Name of the Node object; default: the machine's host name. A used data directory remembers its own:
    /// [`crate::identity::remembered_node_name`].
    pub node_name: String,
    /// Directory for pod volumes and other files of the agent; created if it is missing.
    pub data_dir: PathBuf,
    /// The servers to connect to.
    pub server: ServerAddress,
    /// The engine's address, such as `unix:///run/docker.sock`; default: `DOCKER_HOST`, or else the usual socket.
    pub docker_host: Option<String>,
    /// Accepts this engine although the node's pods ran on another one before. The agent's message names the value.
    pub accept_engine: Option<String>,
    /// Labels that the node registers with, besides the well-known ones.
    pub labels: StringMap,
    /// Taints that the node registers with.
    pub taints: Vec<Taint>,
    /// The address at which other nodes reach this one.
    pub node_ip: NodeIp,
    /// The provider of the pod network.
    pub pod_network: PodNetwork,
    /// A limit for the MTU of pods, for a path that carries less than the uplink.
    pub pod_mtu: Option<u32>,
    /// Where the node serves Ingresses, which it can where the agent connects pods.
    pub ingress: Option<IngressConfig>,
    /// The program `skep`, for `skep netd`. Without it, names, mutual TLS and announced addresses end with the agent.
    pub netd_program: Option<PathBuf>,
    /// Domains whose names pods look up at name servers of their own.
    pub domain_servers: Vec<DomainServers>,
    /// The most pods on the node.
    pub pods_max: u32,
    /// The machine's id at an `externalgrpc` provider; may be empty.
    pub provider_id: String,
    /// A shell command with which the node autoscaler may power the machine off.
    pub power_off_command: Option<String>,
    /// The time for an orderly shutdown of the node; with zero, the machine goes down without one.
    pub shutdown_grace_period: Duration,
    /// The process that an upgrade restarts; without it, the agent takes no part in upgrades.
    pub host: Option<skep_upgrade::Host>,
    /// The name of a server in the same process that follows the orders of upgrades; empty if the agent does.
    pub server_name: String,
    /// A program and its arguments that call [`crate::checkpoint::check_checkpoint`] for the directory that is appended. If empty, a damaged
    /// checkpoint may end the agent twice before it is set aside.
    pub checkpoint_check: Vec<String>,
    /// `cpu`, `memory` and `ephemeral-storage` reserved for the system.
    pub system_reserved: ResourceList,
    /// Devices that pods can request, besides GPUs.
    pub devices: Vec<DeviceDeclaration>,
    /// GPUs that pods can request.
    pub gpus: GpuConfig,
    /// Whether containers can have exclusive CPUs.
    pub cpu_manager: CpuManager,
    /// CPUs reserved for the system; `None` reserves the first ones, as many as `system_reserved` states.
    pub reserved_cpus: Option<BTreeSet<u32>>,
    /// The root directory of `proc` and `sys`.
    pub system_root: PathBuf,
    /// Thresholds for node-pressure eviction.
    pub eviction: EvictionConfig,
    /// Thresholds for removing unused images.
    pub image_gc: ImageGcThresholds,
    /// The most containers created and started concurrently, over all pods.
    pub parallel_starts: usize,
    /// Lets containers share shims, on an engine that can.
    pub shares_shims: bool,
    /// Runs pods without a RuntimeClass with crun, on an engine that has it.
    pub prefers_crun: bool,
    /// Sysctls, seccomp, token files and user namespaces.
    pub isolation: IsolationConfig,
    /// The most bytes of log that the engine keeps of a container.
    pub log_bytes_max: u64,
    /// The absolute path of the directory whose `pods` and `containers` get links to the logs of containers.
    pub log_dir: Option<PathBuf>,
    /// The absolute path of the directory that the manifests of CSI drivers take for the kubelet's; without it, no driver registers.
    pub kubelet_dir: Option<PathBuf>,
    /// Refuses a claim's volume that its CSI driver has published without a mount.
    pub checks_csi_mounts: bool,
    /// Interval between full resyncs with the engine.
    pub resync: Duration,
    /// Time between readings of resource usage; not zero.
    pub metrics_interval: Duration,
    /// Where Prometheus can scrape this node directly, without authentication.
    pub metrics_listen: Option<SocketAddr>,
    /// The loopback address of the OCI distribution API, for `docker push` and `docker pull`.
    pub registry_listen: Option<SocketAddr>,
    /// How long to wait for a server after the start before the pods of the checkpoint are started.
    pub offline_after: Duration,
    /// The network between machines: TCP, or a simulated one.
    pub wire: Wire,
}

impl Default for AgentConfig {
    fn default() -> Self {
        Self {
            node_name: host_name(),
            data_dir: PathBuf::from("/var/lib/skep/agent"),
            server: ServerAddress::Unix(PathBuf::from("/run/skep/skep.sock")),
            docker_host: None,
            accept_engine: None,
            labels: StringMap::new(),
            taints: Vec::new(),
            node_ip: NodeIp::default(),
            pod_network: PodNetwork::default(),
            pod_mtu: None,
            ingress: None,
            netd_program: None,
            domain_servers: Vec::new(),
            pods_max: 110,
            provider_id: String::new(),
            power_off_command: None,
            shutdown_grace_period: Duration::from_secs(90),
            host: None,
            server_name: String::new(),
            checkpoint_check: Vec::new(),
            system_reserved: ResourceList::new(),
            devices: Vec::new(),
            gpus: GpuConfig::default(),
            cpu_manager: CpuManager::None,
            reserved_cpus: None,
            system_root: PathBuf::from("/"),
            eviction: EvictionConfig::default(),
            image_gc: ImageGcThresholds::default(),
            parallel_starts: 8,
            shares_shims: true,
            prefers_crun: true,
            isolation: IsolationConfig::default(),
            log_bytes_max: 20 << 20,
            log_dir: None,
            kubelet_dir: None,
            checks_csi_mounts: true,
            resync: Duration::from_secs(60),
            metrics_interval: Duration::from_secs(10),
            metrics_listen: None,
            registry_listen: None,
            offline_after: Duration::from_secs(3),
            wire: Wire::default(),
        }
    }
}

impl AgentConfig {
    /// True where the agent connects pods itself, and not the engine.
    pub fn connects_pods(&self) -> bool {
        self.pod_network == PodNetwork::Own
    }

    /// The directory of seccomp profiles of type Localhost.
    pub fn seccomp_dir(&self) -> PathBuf {
        self.data_dir.join("seccomp")
    }
}

/// How the node's address is chosen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum NodeIp {
    /// The source address of the connection to the server; with a local server, that of the best uplink.
    #[default]
    Detect,
    /// This address. The node is not ready while the machine lacks it.
    Address(IpAddr),
    /// The address of this interface. The node is not ready while it has none.
    Interface(String),
}

/// The provider of the pod network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PodNetwork {
    /// The agent, with Services, policies and the names of the cluster.
    #[default]
    Own,
    /// The container engine, on a bridge of its own for each node.
    Engine,
}

/// Whether containers can have exclusive CPUs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CpuManager {
    /// Every container can use all CPUs.
    #[default]
    None,
    /// A container that requests whole CPUs, in a pod of the class Guaranteed, gets exclusive ones; the others share the
    /// rest.
    Static,
}

/// The addresses of servers, and how to authenticate.
#[derive(Clone, PartialEq, Eq)]
pub enum ServerAddress {
    /// A Unix socket on this machine.
    Unix(PathBuf),
    /// An `http://` address with a bearer token.
    Uri {
        /// Such as `http://127.0.0.1:7443`.
        uri: String,
        /// Sent as `authorization: Bearer …`; omitted if empty.
        token: String,
    },
    /// Several servers, with mutual TLS.
    Tls {
        /// One or more servers, `host:port`. Servers learned from the cluster are stored with `files` and used as well. May
        /// be empty once the node has joined.
        addresses: Vec<String>,
        /// The node's key, certificate and trusted CAs.
        files: TlsFiles,
        /// Admits the node to the cluster if it has no certificate yet; ignored otherwise.
        join_token: Option<String>,
    },
}

/// The directory with the node's key, its certificate, the trusted CAs, and the known servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// A directory of its own; created with mode 0700 if it is missing.
    pub dir: PathBuf,
}

impl TlsFiles {
    /// The default location in an agent's data directory.
    pub fn in_data_dir(data_dir: &std::path::Path) -> Self {
        Self {
            dir: data_dir.join("identity"),
        }
    }

    /// True once the node has joined a cluster, even if its files cannot be read now.
    pub fn has_joined(&self) -> bool {
        !matches!(skep_pki::Credentials::load(&self.dir), Ok(None))
    }

    /// Stores the known servers, each as `host:port`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn remember_servers(&self, servers: &[String]) -> std::io::Result<()> {
        let text: String = servers.iter().map(|server| format!("{server}\n")).collect();
        replace(&self.servers(), text, Mode::Umask, Durability::Synced)
    }

    /// The file with the known servers, one per line.
    pub fn servers(&self) -> PathBuf {
        self.dir.join("servers")
    }
}

impl std::fmt::Debug for ServerAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unix(path) => write!(f, "Unix({})", path.display()),
            Self::Uri { uri, .. } => write!(f, "Uri({uri})"),
            Self::Tls { addresses, files, .. } => write!(f, "Tls({addresses:?}, {})", files.dir.display()),
        }
    }
}

/// Thresholds for removing unused images, in percent of the engine's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImageGcThresholds {
    /// Removal starts above this usage.
    pub high_percent: u8,
    /// Removal stops below this usage.
    pub low_percent: u8,
    /// Younger images are kept.
    pub age_min: Duration,
}

impl Default for ImageGcThresholds {
    fn default() -> Self {
        Self {
            high_percent: 85,
            low_percent: 80,
            age_min: Duration::from_secs(120),
        }
    }
}

/// The machine's host name in lower case, as node names require; `localhost` if it has none.
pub fn host_name() -> String {
    let name = nix::unistd::gethostname()
        .ok()
        .and_then(|name| name.into_string().ok())
        .unwrap_or_default();
    let name = name.trim().to_ascii_lowercase();
    if name.is_empty() {
        "localhost".to_owned()
    } else {
        name
    }
}

/// The path of the local API's socket for this data directory.
pub fn local_socket(data_dir: &Path) -> PathBuf {
    data_dir.join("agent.sock")
}
