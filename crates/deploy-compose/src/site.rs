//! The existing state of the cluster and the client's machine, which decides where a stack's data is.

use std::collections::{BTreeMap, BTreeSet};

/// Where a stack is deployed. The default knows no cluster.
#[derive(Clone, Debug, Default)]
pub struct Site {
    /// The node and path behind relative bind mounts.
    pub directory: Directory,
    /// The node that the client runs on.
    pub node: Option<String>,
    /// The Docker volumes of that node.
    pub volumes: BTreeSet<String>,
    /// The Docker volumes to take over on other nodes, each with its node.
    pub remote_volumes: BTreeMap<String, String>,
    /// The claims in the stack's namespace, by name.
    pub claims: BTreeMap<String, ExistingClaim>,
    /// The services that run under skep, or have containers of Compose or Swarm, by the names of their objects.
    pub services: BTreeMap<String, ExistingService>,
    /// The node that is to get a copy of the project's files which the nodes do not have.
    pub copy_to: Option<String>,
    /// True if the user may create nothing outside the namespace.
    pub is_restricted: bool,
    /// True if the user may open ports at 127.0.0.1 of all nodes.
    pub opens_localhost: bool,
    /// The networks and paths of the nodes that the stack has, or can have.
    pub surroundings: Surroundings,
}

/// The networks and paths of the nodes that a stack has, or can have.
#[derive(Clone, Debug, Default)]
pub struct Surroundings {
    /// The networks of the engine on the client's node, by name.
    pub networks: BTreeMap<String, ExistingNetwork>,
    /// The networks of others on which the stack may have names; `None` for all.
    pub allowed_networks: Option<BTreeSet<String>>,
    /// The networks on which its Services have names already, by the names of the Services.
    pub named_on: BTreeMap<String, BTreeSet<String>>,
    /// The stack's workloads, by name.
    pub workloads: BTreeMap<String, ExistingWorkload>,
    /// True if pod security refuses `hostPath` volumes in the namespace.
    pub forbids_host_paths: bool,
    /// True if the cluster has one node.
    pub has_one_node: bool,
    /// True if the client's node is cordoned or tainted.
    pub is_closed: bool,
}

/// A network of the engine.
#[derive(Clone, Debug, Default)]
pub struct ExistingNetwork {
    /// False for a network of Swarm.
    pub is_local: bool,
    /// The names of the containers on it that are not the stack's, and that adoption does not stop.
    pub neighbours: BTreeSet<String>,
}

/// The parts of its node that a deployed workload uses.
#[derive(Clone, Debug, Default)]
pub struct ExistingWorkload {
    /// Its networks of the engine.
    pub networks: BTreeSet<String>,
    /// Its `hostPath` volumes.
    pub paths: BTreeSet<String>,
    /// True if it mounts a Secret or ConfigMap.
    pub has_copies: bool,
    /// Its annotation [`MOUNTED_FILES`](crate::MOUNTED_FILES).
    pub mounted_files: Option<String>,
}

/// Where the nodes find the relative paths of a project.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Directory {
    /// Presumably where the client finds them.
    #[default]
    Unknown,
    /// On a node.
    On {
        /// The node's name.
        node: String,
        /// The absolute path there.
        path: String,
    },
    /// The client's machine is no node.
    Elsewhere,
}

/// A claim that exists.
#[derive(Clone, Debug, Default)]
pub struct ExistingClaim {
    /// The node of its data, if that is on one node.
    pub node: Option<String>,
    /// The name of its volume in the engine, if it was created for a given one.
    pub docker_volume: Option<String>,
    /// The service whose image's `VOLUME` it holds.
    pub image_volume_of: Option<String>,
    /// True if its volume stays when it is deleted.
    pub is_adopted: bool,
    /// True if the stack has no StorageClass for it: it is used as it is.
    pub is_foreign: bool,
}

/// A service that has run before.
#[derive(Clone, Debug, Default)]
pub struct ExistingService {
    /// The node of its only pod or container.
    pub node: Option<String>,
    /// The Docker volumes of its container under Compose or Swarm, by path.
    pub volumes: BTreeMap<String, String>,
    /// True if the service is restarted whenever it ends, regardless of its `restart`.
    pub always_restarts: bool,
}

/// A path of the project that has to be copied into a new claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upload {
    /// The path, relative to the project's directory.
    pub source: String,
    /// The claim's name. It waits for an archive that has the path as [`Upload::ENTRY`].
    pub claim: String,
}

impl Upload {
    /// The name of the file or directory in its claim.
    pub const ENTRY: &str = "content";
}

/// A Docker volume that a stack takes over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adopted {
    /// The Docker volume's name.
    pub volume: String,
    /// The name of its claim.
    pub claim: String,
}
