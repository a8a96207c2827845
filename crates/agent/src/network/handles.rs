//! The handles shared by the network manager and its tasks.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use skep_agent_node::{
    Events, Link, Machine, NodeHealth, NodeIdentity, Outbox, PodAddresses, checkpoint::Checkpoint,
    config::AgentConfig,
};

use super::{Network, ingress::Ingress};
use crate::engine::leftovers::Leftovers;

/// The handles used by the network manager.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) network: Arc<Network>,
    pub(crate) ingress: Arc<Ingress>,
    pub(crate) leftovers: Arc<Leftovers>,
    /// The nodes that do not answer probes.
    pub(crate) silent: Mutex<BTreeSet<String>>,
}
