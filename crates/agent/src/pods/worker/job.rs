//! The context in which a pod's action runs: the node's handles and a snapshot of the pod.

use std::{collections::BTreeMap, net::Ipv4Addr, sync::Arc};

use skep_agent_node::{
    Events, Link, Machine, NodeHealth, NodeIdentity, Objects, PodAddresses, PodEvent,
    config::AgentConfig,
    spec::{Facts, Sources},
    volumes::Volumes,
};
use skep_agent_runtime::{ImageInfo, Runtime};
use skep_agent_storage::Storage;
use skep_api::{Container, ResourceRequirements, Secret};
use tokio::sync::Semaphore;

use super::{Connector, accounts::Accounts, tokens::Tokens};
use crate::{
    devices::{Devices, Hotplug, Plugins},
    engine::{ENGINE_WARNING, crun::Crun, shims::Shims},
    images::Images,
    network::Network,
    pods::{
        check::{self, Target},
        lifecycle::{Desired, HOLDER, Namespaces},
    },
};

/// The handles and node-wide limits with which a pod's actions are executed.
pub(crate) struct Executor {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) link: Arc<Link>,
    pub(crate) objects: Arc<Objects>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) shims: Arc<Shims>,
    pub(crate) crun: Arc<Crun>,
    pub(crate) volumes: Volumes,
    pub(crate) storage: Arc<Storage>,
    pub(crate) images: Arc<Images>,
    pub(crate) accounts: Accounts,
    pub(crate) exchange: skep_image_transfer::Node,
    pub(crate) devices: Arc<Devices>,
    pub(crate) hotplug: Arc<Hotplug>,
    pub(crate) plugins: Arc<Plugins>,
    pub(crate) network: Arc<Network>,
    pub(crate) connector: Arc<Connector>,
    /// Limits how many containers are created and started concurrently.
    pub(crate) starts: Semaphore,
}

/// The context of an action.
#[derive(Clone)]
pub(super) struct Job {
    pub(super) executor: Arc<Executor>,
    pub(super) desired: Desired,
    pub(super) address: Option<Ipv4Addr>,
    /// The engine's id of the pod's holder.
    pub(super) holder: Option<String>,
    /// For the start of an ephemeral container: the namespaces that it joins.
    pub(super) joins: Option<Namespaces>,
    /// The sandbox of containers that are started now.
    pub(super) sandbox: String,
    /// Their round.
    pub(super) round: u32,
    /// The pod's own resources that are in force.
    pub(super) resources: Option<Box<ResourceRequirements>>,
    /// Images that are there, by container.
    pub(super) images: BTreeMap<String, ImageInfo>,
    /// Volumes are there already and only need new contents.
    pub(super) volumes_ready: bool,
    pub(super) tokens: Arc<Tokens>,
}

impl Job {
    /// The container of the pod by name.
    pub(super) fn container(&self, name: &str) -> Option<&Container> {
        self.desired
            .containers()
            .map(|(container, _)| container)
            .find(|container| container.name == name)
    }

    /// Emits an event about the pod.
    pub(super) fn emit_event(&self, container: &str, warning: bool, reason: &'static str, message: String) {
        let container = if container == HOLDER { "" } else { container };
        let event = PodEvent {
            container: container.to_owned(),
            warning,
            reason,
            message,
        };
        self.executor.events.pod(&self.desired.pod, event);
    }

    /// Emits the warnings with which the engine has created or resized a run of the container.
    pub(super) fn emit_engine_warnings(&self, container: &str, id: &str) {
        for warning in self.executor.runtime.take_warnings(Some(id)) {
            self.emit_event(container, true, ENGINE_WARNING, warning);
        }
    }

    /// Facts about the node that pods can refer to.
    pub(super) fn facts(&self) -> Facts {
        Facts {
            node_name: self.executor.config.node_name.clone(),
            host_ip: self.executor.addresses.host_ip(),
            pod_address: self.address,
            ipv6: self
                .executor
                .network
                .ipv6_of(&self.desired.pod, &self.executor.machine.facts())
                .unwrap_or_default(),
            allocatable: self.executor.machine.facts().allocatable.clone(),
            service_links: Vec::new(),
            root: self.executor.health.engine().mapped_root.unwrap_or_default(),
            private_tokens: self.executor.config.isolation.private_tokens,
        }
    }

    /// The container as the target of a probe or hook.
    pub(super) fn target(&self, container: &Container, id: &str) -> Target {
        let network = match self.address {
            _ if self.desired.pod.spec.host_network => {
                check::Network::Node(self.executor.machine.subscribe())
            }
            Some(address) => {
                check::Network::Pod(self.executor.network.primary().address(address).to_string())
            }
            None => check::Network::Pod(self.executor.addresses.host_ip()),
        };
        Target {
            runtime: Arc::clone(&self.executor.runtime),
            id: id.to_owned(),
            network,
            container: Arc::new(container.clone()),
        }
    }
}

pub(super) fn secrets(job: &Job) -> Vec<Arc<Secret>> {
    let pod = &job.desired.pod;
    let names = pod.spec.image_pull_secrets.iter();
    names
        .filter_map(|reference| {
            job.executor
                .objects
                .secret(&pod.metadata.namespace, &reference.name)
        })
        .collect()
}
