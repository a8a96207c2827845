//! The handle through which a test controls and inspects the engine.

use std::{
    net::Ipv4Addr,
    sync::{Arc, Mutex, MutexGuard},
};

use skep_agent_runtime::{Container, EngineInfo, Process, RunState, Usage};
use skep_sys::Locked;

use crate::{
    hooks::{Connection, Defaults, Hooks},
    state::{Hang, State},
};

/// An engine in memory. Clones share it.
#[derive(Clone)]
pub struct FakeRuntime {
    state: Arc<Mutex<State>>,
    pub(crate) connection: Arc<dyn Connection>,
}

impl FakeRuntime {
    /// An engine that has these images.
    pub fn new(images: &[&str]) -> Self {
        Self::with_hooks(images, Defaults)
    }

    /// An engine that has these images and calls these hooks.
    pub fn with_hooks(images: &[&str], hooks: impl Hooks) -> Self {
        Self {
            state: Arc::new(Mutex::new(State::new(images, Box::new(hooks)))),
            connection: Arc::new(Defaults),
        }
    }

    /// The same engine behind another connection.
    #[must_use]
    pub fn through(&self, connection: impl Connection) -> Self {
        Self {
            state: self.state.clone(),
            connection: Arc::new(connection),
        }
    }

    /// Whether the engine is unavailable.
    pub fn is_away(&self) -> bool {
        self.lock().away
    }

    /// Makes the engine unavailable, or available again; containers are not affected.
    pub fn set_away(&self, away: bool) {
        let mut state = self.lock();
        state.away = away;
        if away {
            state.outages.send_replace(());
        }
    }

    /// Makes a part of the engine hang, in place of the previous one. Requests that it held up go on.
    pub fn hang(&self, part: Hang) {
        self.lock().hang.send_replace(part);
    }

    /// Sets what the kernel shows of a process. The engine does not notice it.
    pub fn set_process(&self, pid: i32, process: Process) {
        self.lock().processes.insert(pid, process);
    }

    /// Makes the creation of networks fail with this message.
    pub fn refuse_networks(&self, message: &str) {
        self.lock().network_error = Some(message.to_owned());
    }

    /// The number of networks.
    pub fn networks(&self) -> usize {
        self.lock().networks.len()
    }

    /// The names of the networks.
    pub fn network_names(&self) -> Vec<String> {
        self.lock().networks.keys().cloned().collect()
    }

    /// Removes networks without running containers, as `docker network prune` does.
    pub fn prune_networks(&self) {
        let mut state = self.lock();
        let names: Vec<String> = state.networks.keys().cloned().collect();
        for name in names {
            if state.users(&name).is_empty() {
                state.networks.remove(&name);
            }
        }
    }

    /// A container's address, by its id.
    pub fn address(&self, id: &str) -> Option<Ipv4Addr> {
        self.lock().endpoints.get(id).map(|(_, address)| *address)
    }

    /// Restarts the engine with these features and faults; its id, version, directory, runtimes and containers stay.
    pub fn restart_with(&self, features: EngineInfo) {
        let mut state = self.lock();
        state.features = features;
        state.outages.send_replace(());
    }

    /// Sets the engine's id.
    pub fn set_id(&self, id: &str) {
        id.clone_into(&mut self.lock().id);
    }

    /// Makes starts of containers fail with this message, or succeed again.
    pub fn refuse_starts(&self, message: Option<&str>) {
        self.lock().start_error = message.map(str::to_owned);
    }

    /// Makes pulls succeed, after a moment.
    pub fn allow_pulls(&self) {
        self.lock().pulls_allowed = true;
    }

    /// The number of pulls.
    pub fn pulls(&self) -> u32 {
        self.lock().pulls
    }

    /// Ends a container's process.
    pub fn exit(&self, id: &str, code: i32) {
        self.lock().exit(id, code);
    }

    /// Simulates a power cut and a reboot: all containers have exited.
    pub fn reboot(&self) {
        let ids: Vec<String> = self.all().into_iter().map(|container| container.id).collect();
        ids.iter().for_each(|id| self.exit(id, 137));
    }

    /// The environment of a container, as `NAME=value`.
    pub fn environment(&self, name: &str) -> Vec<String> {
        self.lock().environments.get(name).cloned().unwrap_or_default()
    }

    /// The CPUs of a container, by its name.
    pub fn cpus(&self, name: &str) -> Option<String> {
        let state = self.lock();
        let container = state
            .containers
            .values()
            .find(|container| container.name == name)?;
        state.cpus.get(&container.id).cloned()
    }

    /// Sets the resource usage of a container, selected by a part of its name.
    pub fn set_usage(&self, part: &str, usage: Usage) {
        let mut state = self.lock();
        let found = state
            .containers
            .values()
            .find(|container| container.name.contains(part));
        let id = found.expect("the container is there").id.clone();
        state.usages.insert(id, usage);
    }

    /// Names of the images.
    pub fn image_names(&self) -> Vec<String> {
        self.lock().images.iter().cloned().collect()
    }

    /// All containers.
    pub fn all(&self) -> Vec<Container> {
        self.lock().containers.values().cloned().collect()
    }

    /// Names of the running containers.
    pub fn running(&self) -> Vec<String> {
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
    pub fn calls(&self) -> (u32, u32) {
        let state = self.lock();
        (state.creates, state.inspects)
    }

    /// Adds a container that existed before the agent.
    pub fn put(&self, container: Container) {
        self.lock().containers.insert(container.id.clone(), container);
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.locked()
    }
}
