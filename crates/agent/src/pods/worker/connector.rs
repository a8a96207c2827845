//! The handles with which containers are connected to the pod network.

use std::{path::PathBuf, sync::Arc};

use skep_agent_node::{config::AgentConfig, volumes::Volumes};
use skep_agent_runtime::Runtime;

use crate::network::Network;

/// Connects running containers to the pods' network.
pub(crate) struct Connector {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) volumes: Volumes,
    pub(crate) network: Arc<Network>,
    /// The program that containers begin with where the agent connects pods itself; see [`skep_agent_node::spec::gate`].
    pub(crate) gate: PathBuf,
}
