//! A container engine in memory. Containers run until a test ends them.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use skep_agent_node::clock;
use skep_agent_runtime::{
    Container, ContainerEvent, ContainerEventKind, ContainerNetwork, ContainerSpec, Credentials, EngineInfo,
    Exec, ExecInput, ExecSpec, FoundNetwork, ImageInfo, LogOptions, Network, NetworkMode, Output, RunState,
    Runtime, RuntimeError, Usage,
};
use skep_sys::Locked;
use tokio::sync::{broadcast, mpsc, oneshot};
use tokio_stream::wrappers::BroadcastStream;

/// An engine in memory.
pub(crate) struct FakeRuntime {
    state: Mutex<State>,
    events: broadcast::Sender<Option<ContainerEvent>>,
}

#[derive(Default)]
struct State {
    away: bool,
    containers: BTreeMap<String, Container>,
    /// Environments by container name.
    environments: BTreeMap<String, Vec<String>>,
    /// CPUs by container id.
    cpus: BTreeMap<String, String>,
    /// By container id.
    usages: BTreeMap<String, Usage>,
    images: BTreeSet<String>,
    /// The engine's id.
    id: String,
    networks: BTreeMap<String, Network>,
    /// Network and address of each container, by its id.
    places: BTreeMap<String, (String, Ipv4Addr)>,
    no_networks: Option<String>,
    no_starts: Option<String>,
    next_id: u32,
    creates: u32,
    inspects: u32,
    pulls: u32,
    pulls_allowed: bool,
}

impl FakeRuntime {
    /// An engine that has these images.
    pub(crate) fn new(images: &[&str]) -> Self {
        let images = images.iter().map(|image| (*image).to_owned()).collect();
        Self {
            state: Mutex::new(State {
                images,
                ..State::default()
            }),
            events: broadcast::channel(1024).0,
        }
    }

    /// Makes the engine unavailable, or available again; containers are not affected.
    pub(crate) fn set_away(&self, away: bool) {
        self.lock().away = away;
        if away {
            let _ = self.events.send(None);
        }
    }

    /// Makes the creation of networks fail with this message.
    pub(crate) fn refuse_networks(&self, words: &str) {
        self.lock().no_networks = Some(words.to_owned());
    }

    /// The number of networks.
    pub(crate) fn networks(&self) -> usize {
        self.lock().networks.len()
    }

    /// The names of the networks.
    pub(crate) fn network_names(&self) -> Vec<String> {
        self.lock().networks.keys().cloned().collect()
    }

    /// Removes networks without running containers, as `docker network prune` does.
    pub(crate) fn prune_networks(&self) {
        let mut state = self.lock();
        let names: Vec<String> = state.networks.keys().cloned().collect();
        for name in names {
            if state.users(&name).is_empty() {
                state.networks.remove(&name);
            }
        }
    }

    /// A container's address, by its id.
    pub(crate) fn address(&self, id: &str) -> Option<Ipv4Addr> {
        self.lock().places.get(id).map(|(_, address)| *address)
    }

    /// Sets the engine's id.
    pub(crate) fn set_id(&self, id: &str) {
        id.clone_into(&mut self.lock().id);
    }

    /// Makes starts of containers fail with this message, or succeed again.
    pub(crate) fn refuse_starts(&self, words: Option<&str>) {
        self.lock().no_starts = words.map(str::to_owned);
    }

    /// Makes pulls succeed, after a moment.
    pub(crate) fn allow_pulls(&self) {
        self.lock().pulls_allowed = true;
    }

    /// The number of pulls.
    pub(crate) fn pulls(&self) -> u32 {
        self.lock().pulls
    }

    /// Ends a container's process.
    pub(crate) fn exit(&self, id: &str, code: i32) {
        self.end(id, code);
    }

    /// Simulates a power cut and a reboot: all containers have exited.
    pub(crate) fn reboot(&self) {
        let ids: Vec<String> = self.all().into_iter().map(|container| container.id).collect();
        ids.iter().for_each(|id| self.end(id, 137));
    }

    /// The environment of a container, as `NAME=value`.
    pub(crate) fn environment(&self, name: &str) -> Vec<String> {
        self.lock().environments.get(name).cloned().unwrap_or_default()
    }

    /// The CPUs of a container, by its name.
    pub(crate) fn cpus(&self, name: &str) -> Option<String> {
        let state = self.lock();
        let container = state
            .containers
            .values()
            .find(|container| container.name == name)?;
        state.cpus.get(&container.id).cloned()
    }

    /// Sets the resource usage of a container, selected by a part of its name.
    pub(crate) fn set_usage(&self, part: &str, usage: Usage) {
        let mut state = self.lock();
        let found = state
            .containers
            .values()
            .find(|container| container.name.contains(part));
        let id = found.expect("the container is there").id.clone();
        state.usages.insert(id, usage);
    }

    /// Names of the images.
    pub(crate) fn image_names(&self) -> Vec<String> {
        self.lock().images.iter().cloned().collect()
    }

    /// All containers.
    pub(crate) fn all(&self) -> Vec<Container> {
        self.lock().containers.values().cloned().collect()
    }

    /// Names of the running containers.
    pub(crate) fn running(&self) -> Vec<String> {
        let is_running = |container: &Container| matches!(container.state, RunState::Running { .. });
        let mut names: Vec<String> = self
            .all()
            .into_iter()
            .filter(is_running)
            .map(|c| c.name)
            .collect();
        names.sort();
        names
    }

    /// The numbers of created and of inspected containers.
    pub(crate) fn calls(&self) -> (u32, u32) {
        let state = self.lock();
        (state.creates, state.inspects)
    }

    /// Adds a container that existed before the agent.
    pub(crate) fn put(&self, container: Container) {
        self.lock().containers.insert(container.id.clone(), container);
    }

    fn end(&self, id: &str, code: i32) {
        let mut state = self.lock();
        let Some(container) = state.containers.get_mut(id) else {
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
            finished: clock::now(),
        };
        let container = container.clone();
        drop(state);
        self.tell(&container, ContainerEventKind::Died);
    }

    fn tell(&self, container: &Container, kind: ContainerEventKind) {
        let event = ContainerEvent {
            id: container.id.clone(),
            labels: container.labels.clone(),
            kind,
        };
        // There may be no receiver.
        let _ = self.events.send(Some(event));
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.locked()
    }

    fn there(&self) -> Result<MutexGuard<'_, State>, RuntimeError> {
        let state = self.lock();
        if state.away {
            Err(RuntimeError::Unavailable("the fake engine is away".to_owned()))
        } else {
            Ok(state)
        }
    }
}

impl State {
    /// The running containers on a network.
    fn users(&self, network: &str) -> BTreeMap<String, Option<Ipv4Addr>> {
        let on_it = self.places.iter().filter(|(_, (name, _))| name == network);
        let running = on_it.filter(|(id, _)| {
            let container = self.containers.get(*id);
            container.is_some_and(|container| matches!(container.state, RunState::Running { .. }))
        });
        running
            .map(|(id, (_, address))| (id.clone(), Some(*address)))
            .collect()
    }
}

fn matches(container: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) -> bool {
    wanted
        .iter()
        .all(|(key, value)| container.get(key) == Some(value))
}

fn no_such(what: &str, id: &str) -> RuntimeError {
    RuntimeError::NotFound(format!("No such {what}: {id}"))
}

#[async_trait]
impl Runtime for FakeRuntime {
    async fn info(&self) -> Result<EngineInfo, RuntimeError> {
        self.there().map(|state| EngineInfo {
            id: state.id.clone(),
            version: "1.2.3".to_owned(),
            root: "/".into(),
            ..EngineInfo::default()
        })
    }

    async fn ensure_network(&self, network: &Network) -> Result<bool, RuntimeError> {
        let mut state = self.there()?;
        if let Some(words) = &state.no_networks {
            return Err(RuntimeError::Engine(words.clone()));
        }
        if state.networks.contains_key(&network.name) {
            return Ok(false);
        }
        if state.networks.values().any(|other| other.cidr == network.cidr) {
            let words = "Pool overlaps with other one on this address space";
            return Err(RuntimeError::Engine(words.to_owned()));
        }
        state.networks.insert(network.name.clone(), network.clone());
        Ok(true)
    }

    async fn networks_at(&self, cidr: &str) -> Result<Vec<FoundNetwork>, RuntimeError> {
        let state = self.there()?;
        let found = state.networks.values().filter(|network| network.cidr == cidr);
        let found = found.map(|network| FoundNetwork {
            name: network.name.clone(),
            cidrs: vec![network.cidr.clone()],
            labels: network
                .labels
                .clone()
                .into_iter()
                .chain(network.notes.clone())
                .collect(),
            users: state.users(&network.name),
        });
        Ok(found.collect())
    }

    async fn leave_network(&self, _: &str, id: &str) -> Result<(), RuntimeError> {
        let mut state = self.there()?;
        state.places.remove(id);
        if let Some(container) = state.containers.get_mut(id) {
            container.network = ContainerNetwork::Own;
        }
        Ok(())
    }

    async fn remove_network(&self, name: &str) -> Result<(), RuntimeError> {
        let mut state = self.there()?;
        if !state.users(name).is_empty() {
            return Err(RuntimeError::Engine(format!(
                "network {name} has active endpoints"
            )));
        }
        state.networks.remove(name);
        Ok(())
    }

    async fn pull(&self, image: &str, _: Option<&Credentials>) -> Result<(), RuntimeError> {
        let allowed = {
            let mut state = self.there()?;
            state.pulls += 1;
            state.pulls_allowed
        };
        tokio::task::yield_now().await;
        if allowed {
            self.there()?.images.insert(image.to_owned());
            Ok(())
        } else {
            Err(RuntimeError::Engine(format!("pull access denied for {image}")))
        }
    }

    async fn image(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        let known = self.there()?.images.contains(image);
        let info = || ImageInfo {
            id: format!("sha256:{image}"),
            names: vec![image.to_owned()],
            ..ImageInfo::default()
        };
        Ok(known.then(info))
    }

    async fn images(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        let names: Vec<String> = self.there()?.images.iter().cloned().collect();
        Ok(names
            .into_iter()
            .map(|name| ImageInfo {
                id: format!("sha256:{name}"),
                names: vec![name],
                ..ImageInfo::default()
            })
            .collect())
    }

    async fn remove_image(&self, id: &str) -> Result<(), RuntimeError> {
        let name = id.trim_start_matches("sha256:");
        self.there()?.images.remove(name);
        Ok(())
    }

    async fn create(&self, spec: &ContainerSpec) -> Result<String, RuntimeError> {
        let mut state = self.there()?;
        if let Some(container) = state
            .containers
            .values()
            .find(|container| container.name == spec.name)
        {
            return Ok(container.id.clone());
        }
        state.next_id += 1;
        state.creates += 1;
        let id = format!("c{}", state.next_id);
        let container = Container {
            id: id.clone(),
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
        state.containers.insert(id.clone(), container);
        if let NetworkMode::Bridge { network, address } = &spec.network {
            state.places.insert(id.clone(), (network.clone(), *address));
        }
        state.environments.insert(spec.name.clone(), spec.env.clone());
        state.cpus.insert(id.clone(), spec.cpus.clone());
        Ok(id)
    }

    async fn start(&self, id: &str) -> Result<(), RuntimeError> {
        let mut state = self.there()?;
        if let Some(words) = &state.no_starts {
            return Err(RuntimeError::Engine(words.clone()));
        }
        if let Some((network, _)) = state.places.get(id)
            && !state.networks.contains_key(network)
        {
            return Err(no_such("network", network));
        }
        let container = state
            .containers
            .get_mut(id)
            .ok_or_else(|| no_such("container", id))?;
        container.state = RunState::Running {
            started: clock::now(),
        };
        let container = container.clone();
        drop(state);
        self.tell(&container, ContainerEventKind::Started);
        Ok(())
    }

    async fn stop(&self, id: &str, _: Duration) -> Result<(), RuntimeError> {
        drop(self.there()?);
        self.end(id, 143);
        Ok(())
    }

    async fn remove(&self, id: &str) -> Result<(), RuntimeError> {
        let removed = self.there()?.containers.remove(id);
        if let Some(container) = removed {
            self.tell(&container, ContainerEventKind::Removed);
        }
        Ok(())
    }

    async fn set_cpus(&self, id: &str, cpus: &str) -> Result<(), RuntimeError> {
        let mut state = self.there()?;
        if state.containers.contains_key(id) {
            state.cpus.insert(id.to_owned(), cpus.to_owned());
        }
        Ok(())
    }

    async fn usage(&self, id: &str, _: bool) -> Result<Option<Usage>, RuntimeError> {
        Ok(self.there()?.usages.get(id).copied())
    }

    async fn container(&self, id: &str) -> Result<Option<Container>, RuntimeError> {
        let mut state = self.there()?;
        state.inspects += 1;
        Ok(state.containers.get(id).cloned())
    }

    async fn containers(&self, labels: &BTreeMap<String, String>) -> Result<Vec<Container>, RuntimeError> {
        let state = self.there()?;
        Ok(state
            .containers
            .values()
            .filter(|container| matches(&container.labels, labels))
            .cloned()
            .collect())
    }

    async fn labelled(&self, label: &str) -> Result<Vec<Container>, RuntimeError> {
        let state = self.there()?;
        let all = state.containers.values();
        Ok(all
            .filter(|container| container.labels.contains_key(label))
            .cloned()
            .collect())
    }

    async fn events(
        &self,
        labels: &BTreeMap<String, String>,
    ) -> Result<BoxStream<'static, ContainerEvent>, RuntimeError> {
        let state = self.there()?;
        let events = BroadcastStream::new(self.events.subscribe());
        drop(state);
        let labels = labels.clone();
        let present = events.take_while(|event| std::future::ready(matches!(event, Ok(Some(_)))));
        let ours = present.filter_map(move |event| {
            let ours = event
                .ok()
                .flatten()
                .filter(|event| matches(&event.labels, &labels));
            std::future::ready(ours)
        });
        Ok(ours.boxed())
    }

    async fn logs(
        &self,
        id: &str,
        options: &LogOptions,
    ) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError> {
        let state = self.there()?;
        let container = state.containers.get(id).ok_or_else(|| no_such("container", id))?;
        let line = Output::Stdout(Bytes::from(format!("this is {}\n", container.name)));
        let rest = if options.follow {
            stream::pending().boxed()
        } else {
            stream::empty().boxed()
        };
        Ok(stream::iter([Ok(line)]).chain(rest).boxed())
    }

    /// Returns the command and its input as output, with exit code 0; `false` exits with 1.
    async fn exec(&self, id: &str, spec: &ExecSpec) -> Result<Exec, RuntimeError> {
        let state = self.there()?;
        state.containers.get(id).ok_or_else(|| no_such("container", id))?;
        let (input, mut heard) = mpsc::channel(8);
        let (output, said) = mpsc::channel(8);
        let (code, exit_code) = oneshot::channel();
        let spec = spec.clone();
        tokio::spawn(async move {
            let words = spec.command.join(" ");
            let _ = output
                .send(Ok(Output::Stdout(Bytes::from(format!("{words}\n")))))
                .await;
            while spec.stdin
                && let Some(input) = heard.recv().await
            {
                if let ExecInput::Stdin(bytes) = input {
                    let _ = output.send(Ok(Output::Stderr(bytes))).await;
                }
            }
            let _ = code.send(Ok(i32::from(spec.command == ["false"])));
        });
        let output = tokio_stream::wrappers::ReceiverStream::new(said).boxed();
        Ok(Exec {
            input,
            output,
            exit_code,
        })
    }
}
