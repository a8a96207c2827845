//! The sources of the node's status.

use std::sync::Arc;

use skep_agent_node::{Machine, NodeHealth, Outbox, PodAddresses, Roster, config::AgentConfig};
use skep_agent_runtime::Runtime;
use skep_agent_storage::Storage;

use super::MachineMonitor;
use crate::{devices::Devices, engine::crun::Crun, images::Images, network::ingress::Ingress};

/// The handles used by the node's status report.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) crun: Arc<Crun>,
    pub(crate) images: Arc<Images>,
    pub(crate) devices: Arc<Devices>,
    pub(crate) ingress: Arc<Ingress>,
    pub(crate) storage: Arc<Storage>,
    pub(crate) machine_monitor: Arc<MachineMonitor>,
}
