//! The inputs of a container's spec besides the pod.

use std::{fmt, net::Ipv4Addr, path::Path};

use skep_agent_runtime::{ImageInfo, Mount};
use skep_net_plan::names::ResolvConf;

use super::Dns;

/// Everything about one run of a container that is not in the pod's spec.
#[derive(Clone, Debug)]
pub struct Inputs<'a> {
    /// The cluster's id.
    pub cluster: &'a str,
    /// The node's name.
    pub node: &'a str,
    /// Init container or not.
    pub kind: ContainerKind,
    /// How often the container was started before; 0 for the first run.
    pub attempt: u32,
    /// Its variables, from [`super::env::resolve`]; the engine's own are none.
    pub env: &'a [(String, String)],
    /// The image, which is there.
    pub image: &'a ImageInfo,
    /// From [`crate::volumes::Volumes::mounts`].
    pub mounts: Vec<Mount>,
    /// Name of the node's bridge.
    pub network: &'a str,
    /// The pod's address; unused on the node's network.
    pub address: Option<Ipv4Addr>,
    /// Engine's id of the pod's holder; `None` for pods without one.
    pub holder: Option<&'a str>,
    /// Text of the Localhost seccomp profile that [`super::localhost_profile`] names.
    pub seccomp_profile: Option<&'a str>,
    /// The node's DNS configuration.
    pub dns: &'a Dns,
    /// Where the agent connects the pod: what takes the place of `network` and `dns`.
    pub own: Option<OwnNetwork<'a>>,
    /// Devices and CPUs.
    pub grant: Grant,
    /// The node's memory in bytes, for OOM scores.
    pub node_memory_bytes: i64,
    /// Bytes of log kept for the container.
    pub log_bytes_max: u64,
}

/// The network inputs of a pod that the agent connects itself.
#[derive(Clone, Copy, Debug)]
pub struct OwnNetwork<'a> {
    /// The gate's file on the node: the program that holds commands back until their pod is connected.
    pub gate: &'a Path,
    /// The pod's DNS configuration.
    pub dns: &'a ResolvConf,
    /// The cluster domain: the suffix of the names of Services.
    pub domain: &'a str,
}

/// The devices and exclusive CPUs allocated to a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grant {
    /// Device files of the node.
    pub paths: Vec<String>,
    /// Ids of GPUs.
    pub gpus: Vec<String>,
    /// CPUs that it runs on, such as `0-2,5`; empty: any.
    pub cpus: String,
    /// Nobody else runs on these CPUs.
    pub own_cpus: bool,
    /// Environment variables that name the allocated devices.
    pub env: Vec<(String, String)>,
    /// The whole pod's allocation, from which it can be recovered; empty if it has none.
    pub label: String,
}

/// A container's role in its pod. Written as `init`, `app`, `holder`, `ephemeral`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ContainerKind {
    /// Runs to its end before the others start.
    Init,
    /// One of the pod's containers.
    #[default]
    App,
    /// Holds the namespaces that the others share.
    Holder,
    /// Added to the running pod, for debugging.
    Ephemeral,
}

impl ContainerKind {
    /// As it stands in labels.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Init => "init",
            Self::App => "app",
            Self::Holder => "holder",
            Self::Ephemeral => "ephemeral",
        }
    }

    /// From a label.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        [Self::Init, Self::App, Self::Holder, Self::Ephemeral]
            .into_iter()
            .find(|kind| kind.as_str() == text)
    }
}

impl fmt::Display for ContainerKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
