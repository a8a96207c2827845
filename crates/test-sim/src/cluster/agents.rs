//! The nodes: real agents with container engines in memory.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use skep_agent::{AgentConfig, AgentError, ServerAddress, TlsFiles};
use skep_net_kernel::Memory;
use skep_pki::Wire;
use skep_test_net::Alive;
use tokio::{task::JoinHandle, time::sleep};
use tokio_util::sync::CancellationToken;

use super::{
    engine::Engine,
    invariants::{copies::Copies, volumes::Volumes},
    wires::SimNetwork,
};
use crate::trace::note;

/// How long an agent runs without its data directory.
const WITHOUT_DATA: Duration = Duration::from_secs(20);

/// The nodes by name.
pub(super) struct Agents {
    wires: SimNetwork,
    root: PathBuf,
    servers: Vec<String>,
    /// Join tokens for further nodes, one use each.
    tokens: Vec<String>,
    copies: Copies,
    volumes: Volumes,
    machines: BTreeMap<String, Machine>,
}

struct Machine {
    /// The machine's current host name; its node keeps the name with which it joined.
    host_name: String,
    token: String,
    engine: Arc<Engine>,
    network: Arc<Memory>,
    running: Option<Running>,
    /// The previous run of the agent, which holds the directory until it has ended.
    last: Option<JoinHandle<Result<(), AgentError>>>,
}

struct Running {
    alive: Alive,
    ended: JoinHandle<Result<(), AgentError>>,
    shutdown: CancellationToken,
}

impl Agents {
    pub(super) fn new(
        wires: &SimNetwork,
        root: PathBuf,
        servers: Vec<String>,
        tokens: Vec<String>,
        (copies, volumes): (Copies, Volumes),
    ) -> Self {
        Self {
            wires: wires.clone(),
            root,
            servers,
            tokens,
            copies,
            volumes,
            machines: BTreeMap::new(),
        }
    }

    /// Adds a node and starts its agent; false if the maximum is reached.
    pub(super) async fn add(&mut self) -> bool {
        let Some(token) = self.tokens.pop() else {
            return false;
        };
        let node = format!("n{}", self.machines.len() + 1);
        let machine = Machine {
            host_name: node.clone(),
            token,
            engine: Engine::new(&node, self.copies.clone(), self.volumes.clone()),
            network: Arc::default(),
            running: None,
            last: None,
        };
        self.machines.insert(node.clone(), machine);
        self.run(&node).await;
        true
    }

    /// Changes a machine's host name, once its data directory has the node's name.
    pub(super) fn rename(&mut self, node: &str) {
        if skep_agent::remembered_node_name(&self.root.join(node), &[]).is_none() {
            return;
        }
        let machine = self.machines.get_mut(node).unwrap();
        machine.host_name.push_str("-renamed");
        note!("the machine of {node} is called {} now", machine.host_name);
    }

    /// Starts a stopped agent.
    pub(super) async fn run(&mut self, node: &str) {
        let config = self.config(node, &self.root.join(node));
        let machine = self.machines.get_mut(node).unwrap();
        if let Some(last) = machine.last.take() {
            last.await.ok();
        }
        note!("agent {node} starts");
        let wire = Wire::through(self.wires.begin(node));
        let config = AgentConfig { wire, ..config };
        let alive = Alive::default();
        let shutdown = CancellationToken::new();
        let runtime = machine.engine.connect(alive.clone());
        let network = machine.network.clone();
        let runs = skep_agent::run_with(config, Arc::new(runtime), network, shutdown.clone());
        let ended = tokio::spawn(watched(node.to_owned(), runs, shutdown.clone()));
        machine.running = Some(Running {
            alive,
            ended,
            shutdown,
        });
    }

    /// Starts a stopped agent with an empty data directory, as if its disk was not mounted, and stops it after a while. Its
    /// token is used up, so it cannot join and must not touch running containers.
    pub(super) async fn run_without_data(&mut self, node: &str) {
        let directory = self.root.join(format!("{node}.empty"));
        let config = self.config(node, &directory);
        let machine = self.machines.get_mut(node).unwrap();
        if let Some(last) = machine.last.take() {
            last.await.ok();
        }
        note!("agent {node} starts without its data");
        let wire = Wire::through(self.wires.begin(node));
        let alive = Alive::default();
        let shutdown = CancellationToken::new();
        let runtime = machine.engine.connect(alive.clone());
        let config = AgentConfig { wire, ..config };
        let network = machine.network.clone();
        let runs = skep_agent::run_with(config, Arc::new(runtime), network, shutdown.clone());
        let runs = tokio::spawn(runs);
        sleep(WITHOUT_DATA).await;
        alive.end();
        self.wires.end(node, false);
        shutdown.cancel();
        if matches!(runs.await, Ok(Err(_))) {
            note!("agent {node} has given up");
        }
        fs::remove_dir_all(directory).ok();
    }

    /// Kills an agent, whose containers keep running; or cuts the machine's power, which stops them.
    pub(super) fn crash(&mut self, node: &str, power: bool) {
        let machine = self.machines.get_mut(node).unwrap();
        let Some(Running {
            alive,
            ended,
            shutdown,
        }) = machine.running.take()
        else {
            return;
        };
        note!("agent {node} {}", if power { "loses power" } else { "is killed" });
        alive.end();
        self.wires.end(node, power);
        if power {
            machine.engine.lose_power();
        }
        shutdown.cancel();
        machine.last = Some(ended);
    }

    /// Names of the nodes whose agent is running.
    pub(super) fn up(&self) -> Vec<String> {
        let up = self
            .machines
            .iter()
            .filter(|(_, machine)| machine.running.is_some());
        up.map(|(node, _)| node.clone()).collect()
    }

    pub(super) fn all(&self) -> Vec<String> {
        self.machines.keys().cloned().collect()
    }

    pub(super) fn engine(&self, node: &str) -> &Engine {
        &self.machines[node].engine
    }

    pub(super) fn engines(&self) -> BTreeMap<String, Arc<Engine>> {
        let engines = self
            .machines
            .iter()
            .map(|(node, machine)| (node.clone(), machine.engine.clone()));
        engines.collect()
    }

    fn config(&self, node: &str, data_dir: &Path) -> AgentConfig {
        let host_name = || self.machines[node].host_name.clone();
        let mut config = AgentConfig {
            node_name: skep_agent::remembered_node_name(data_dir, &[]).unwrap_or_else(host_name),
            server: ServerAddress::Tls {
                addresses: self.servers.clone(),
                files: TlsFiles::in_data_dir(data_dir),
                join_token: Some(self.machines[node].token.clone()),
            },
            data_dir: data_dir.to_owned(),
            ..AgentConfig::default()
        };
        // Eviction depends on the real machine's resources, so it is disabled.
        config.eviction.hard.clear();
        config
    }
}

/// An agent that ends by itself is a failure.
async fn watched(
    node: String,
    runs: impl Future<Output = Result<(), AgentError>>,
    shutdown: CancellationToken,
) -> Result<(), AgentError> {
    let ended = runs.await;
    if let Err(error) = &ended {
        note!("agent {node} ended: {error}");
        assert!(shutdown.is_cancelled(), "agent {node} ended by itself: {error}");
    }
    ended
}
