//! The engine's containers, images and networks, and the changes to them.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    time::SystemTime,
};

use skep_agent_runtime::{
    Container, ContainerEvent, ContainerEventKind, ContainerNetwork, ContainerSpec, EngineInfo, Network,
    NetworkInfo, NetworkMode, Process, RunState, RuntimeError, Usage,
};
use skep_api::Time;
use tokio::sync::{broadcast, watch};

use crate::hooks::Hooks;

/// The part of the engine that hangs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Hang {
    /// All requests are answered.
    #[default]
    Nothing,
    /// No request is answered.
    Dockerd,
    /// Only lists and inspections are answered.
    Containerd,
    /// The shim with this process id does not list the processes of its containers.
    Shim(i32),
}

#[derive(Default)]
pub(crate) struct Pauses {
    pub(crate) paused: BTreeSet<String>,
    /// The number of further calls to pause that fail.
    pub(crate) failures: u32,
}

pub(crate) struct State {
    pub(crate) hooks: Box<dyn Hooks>,
    pub(crate) events: broadcast::Sender<ContainerEvent>,
    /// Notified when the engine becomes unavailable, which ends the streams of events.
    pub(crate) outages: watch::Sender<()>,
    pub(crate) away: bool,
    pub(crate) hang: watch::Sender<Hang>,
    /// The simulated processes, by process id.
    pub(crate) processes: BTreeMap<i32, Process>,
    /// `None` for an engine without a part in volumes.
    pub(crate) pauses: Option<Pauses>,
    pub(crate) containers: BTreeMap<String, Container>,
    /// Environments by container name.
    pub(crate) environments: BTreeMap<String, Vec<String>>,
    /// CPUs by container id.
    pub(crate) cpus: BTreeMap<String, String>,
    /// By container id.
    pub(crate) usages: BTreeMap<String, Usage>,
    pub(crate) images: BTreeSet<String>,
    /// The engine's id.
    pub(crate) id: String,
    /// The features and faults that the engine reports.
    pub(crate) features: EngineInfo,
    pub(crate) networks: BTreeMap<String, Network>,
    /// Network and address of each container, by its id.
    pub(crate) endpoints: BTreeMap<String, (String, Ipv4Addr)>,
    pub(crate) network_error: Option<String>,
    pub(crate) start_error: Option<String>,
    next_id: u32,
    pub(crate) creates: u32,
    pub(crate) inspects: u32,
    pub(crate) pulls: u32,
    pub(crate) pulls_allowed: bool,
}

impl State {
    pub(crate) fn new(images: &[&str], hooks: Box<dyn Hooks>) -> Self {
        Self {
            hooks,
            events: broadcast::channel(1024).0,
            outages: watch::Sender::default(),
            away: false,
            hang: watch::Sender::default(),
            processes: BTreeMap::new(),
            pauses: None,
            containers: BTreeMap::new(),
            environments: BTreeMap::new(),
            cpus: BTreeMap::new(),
            usages: BTreeMap::new(),
            images: images.iter().map(|image| (*image).to_owned()).collect(),
            id: String::new(),
            features: EngineInfo::default(),
            networks: BTreeMap::new(),
            endpoints: BTreeMap::new(),
            network_error: None,
            start_error: None,
            next_id: 0,
            creates: 0,
            inspects: 0,
            pulls: 0,
            pulls_allowed: false,
        }
    }

    pub(crate) fn create(&mut self, spec: &ContainerSpec) -> String {
        if let Some(container) = self
            .containers
            .values()
            .find(|container| container.name == spec.name)
        {
            return container.id.clone();
        }
        self.next_id += 1;
        self.creates += 1;
        let mut container = Container {
            id: format!("c{}", self.next_id),
            name: spec.name.clone(),
            labels: spec.labels.clone(),
            image: spec.image.clone(),
            image_id: format!("sha256:{}", spec.image),
            mounts: spec.mounts.iter().map(|mount| mount.source.clone()).collect(),
            network: match &spec.network {
                NetworkMode::None => ContainerNetwork::Own,
                NetworkMode::Bridge { network, .. } => ContainerNetwork::Engine(network.clone()),
                _ => ContainerNetwork::Shared,
            },
            ..Container::default()
        };
        self.hooks.creating(&mut container);
        let id = container.id.clone();
        self.containers.insert(id.clone(), container);
        if let NetworkMode::Bridge { network, address } = &spec.network {
            self.endpoints.insert(id.clone(), (network.clone(), *address));
        }
        self.environments.insert(spec.name.clone(), spec.env.clone());
        self.cpus.insert(id.clone(), spec.cpus.clone());
        id
    }

    /// Returns the container, unless it was running already.
    pub(crate) fn start(&mut self, id: &str) -> Result<Option<Container>, RuntimeError> {
        if let Some(message) = &self.start_error {
            return Err(RuntimeError::Engine(message.clone()));
        }
        if let Some((network, _)) = self.endpoints.get(id)
            && !self.networks.contains_key(network)
        {
            return Err(no_such("network", network));
        }
        let container = self
            .containers
            .get_mut(id)
            .ok_or_else(|| no_such("container", id))?;
        if matches!(container.state, RunState::Running { .. }) {
            return Ok(None);
        }
        container.state = RunState::Running { started: now() };
        let container = container.clone();
        self.emit(&container, ContainerEventKind::Started);
        Ok(Some(container))
    }

    pub(crate) fn exit(&mut self, id: &str, code: i32) {
        let Some(container) = self.containers.get_mut(id) else {
            return;
        };
        let RunState::Running { started } = container.state else {
            return;
        };
        container.state = RunState::Exited {
            code,
            oom_killed: false,
            message: String::new(),
            started: Some(started),
            finished: now(),
        };
        let container = container.clone();
        self.emit(&container, ContainerEventKind::Died);
    }

    pub(crate) fn stop(&mut self, id: &str) {
        self.exit(id, 143);
    }

    pub(crate) fn remove(&mut self, id: &str) {
        self.stop(id);
        if let Some(container) = self.containers.remove(id) {
            self.emit(&container, ContainerEventKind::Removed);
        }
    }

    pub(crate) fn container(&self, id: &str) -> Result<&Container, RuntimeError> {
        self.containers.get(id).ok_or_else(|| no_such("container", id))
    }

    pub(crate) fn select(&self, wanted: impl Fn(&Container) -> bool) -> Vec<Container> {
        self.containers
            .values()
            .filter(|container| wanted(container))
            .cloned()
            .collect()
    }

    pub(crate) fn ensure_network(&mut self, network: &Network) -> Result<bool, RuntimeError> {
        if let Some(message) = &self.network_error {
            return Err(RuntimeError::Engine(message.clone()));
        }
        if self.networks.contains_key(&network.name) {
            return Ok(false);
        }
        if self.networks.values().any(|other| other.cidr == network.cidr) {
            let message = "Pool overlaps with other one on this address space";
            return Err(RuntimeError::Engine(message.to_owned()));
        }
        self.networks.insert(network.name.clone(), network.clone());
        Ok(true)
    }

    pub(crate) fn networks_at(&self, cidr: &str) -> Vec<NetworkInfo> {
        let found = self.networks.values().filter(|network| network.cidr == cidr);
        let found = found.map(|network| NetworkInfo {
            name: network.name.clone(),
            cidrs: vec![network.cidr.clone()],
            labels: network
                .labels
                .clone()
                .into_iter()
                .chain(network.notes.clone())
                .collect(),
            users: self.users(&network.name),
        });
        found.collect()
    }

    pub(crate) fn leave_network(&mut self, id: &str) {
        self.endpoints.remove(id);
        if let Some(container) = self.containers.get_mut(id) {
            container.network = ContainerNetwork::Own;
        }
    }

    pub(crate) fn remove_network(&mut self, name: &str) -> Result<(), RuntimeError> {
        if !self.users(name).is_empty() {
            return Err(RuntimeError::Engine(format!(
                "network {name} has active endpoints"
            )));
        }
        self.networks.remove(name);
        Ok(())
    }

    /// The running containers on a network.
    pub(crate) fn users(&self, network: &str) -> BTreeMap<String, Option<Ipv4Addr>> {
        let on_it = self.endpoints.iter().filter(|(_, (name, _))| name == network);
        let running = on_it.filter(|(id, _)| {
            let container = self.containers.get(*id);
            container.is_some_and(|container| matches!(container.state, RunState::Running { .. }))
        });
        running
            .map(|(id, (_, address))| (id.clone(), Some(*address)))
            .collect()
    }

    fn emit(&self, container: &Container, kind: ContainerEventKind) {
        self.hooks.changed(container, kind);
        let event = ContainerEvent {
            id: container.id.clone(),
            labels: container.labels.clone(),
            kind,
        };
        // There may be no receiver.
        let _ = self.events.send(event);
    }
}

fn no_such(what: &str, id: &str) -> RuntimeError {
    RuntimeError::NotFound(format!("No such {what}: {id}"))
}

fn now() -> Time {
    let since_epoch = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    Time::from_millis(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
}
