//! The servers: the real control plane, each with a disk of its own, over the simulated network.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use skep_pki::Wire;
use skep_server::{ClusterConfig, Ready, ServerConfig, ServerError, StartMode};
use skep_sys::file::{self, Durability};
use skep_test_net::copy;
use tokio::{sync::oneshot, task::JoinHandle, time::timeout};
use tokio_util::sync::CancellationToken;

use super::wires::SimNetwork;
use crate::trace::note;

/// Timeout for a server to become ready: it may have to wait for others.
const READY_WITHIN: Duration = Duration::from_secs(90);

/// The servers by name: `s1`, `s2` and so on.
pub(super) struct Servers {
    wires: SimNetwork,
    root: PathBuf,
    servers: BTreeMap<String, Server>,
}

struct Server {
    number: u8,
    begin: StartMode,
    /// How often its address has changed.
    moves: u8,
    /// How often it has crashed: each new run begins with a copy of the directory.
    life: u32,
    running: Option<Running>,
}

struct Running {
    ended: JoinHandle<Result<(), ServerError>>,
    shutdown: CancellationToken,
}

/// The address of a server after this number of changes.
pub(super) fn address(number: u8, moves: u8) -> String {
    format!("10.0.{moves}.{number}:7443")
}

impl Servers {
    pub(super) fn new(wires: &SimNetwork, root: &Path) -> Self {
        Self {
            wires: wires.clone(),
            root: root.to_owned(),
            servers: BTreeMap::new(),
        }
    }

    /// Adds a server without starting it.
    pub(super) fn add(&mut self, begin: StartMode) -> String {
        let number = u8::try_from(self.servers.len() + 1).unwrap();
        let name = format!("s{number}");
        let server = Server {
            number,
            begin,
            moves: 0,
            life: 0,
            running: None,
        };
        self.servers.insert(name.clone(), server);
        name
    }

    /// Changes the address of a stopped server.
    pub(super) fn relocate(&mut self, name: &str) {
        let server = self.servers.get_mut(name).unwrap();
        server.moves += 1;
        note!("server {name} moves to {}", address(server.number, server.moves));
    }

    /// Starts a stopped server; the receiver signals when it is ready.
    pub(super) fn start(&mut self, name: &str) -> oneshot::Receiver<Ready> {
        note!("server {name} starts");
        let directory = self.directory(name);
        let server = self.servers.get_mut(name).unwrap();
        let wire = Wire::through(self.wires.begin(name));
        let listen_address = address(server.number, server.moves);
        let config = config(name, &server.begin, &listen_address, &directory, wire);
        let shutdown = CancellationToken::new();
        let (ready, is_ready) = oneshot::channel();
        let ended = tokio::spawn(watched(
            name.to_owned(),
            skep_server::run(config, ready, shutdown.clone()),
            shutdown.clone(),
        ));
        server.running = Some(Running { ended, shutdown });
        is_ready
    }

    /// Starts servers together, and waits until all are ready.
    pub(super) async fn run(&mut self, names: &[String]) {
        let started: Vec<_> = names.iter().map(|name| self.start(name)).collect();
        for is_ready in started {
            timeout(READY_WITHIN, is_ready)
                .await
                .expect("a server is ready in time")
                .expect("a server does not give up");
        }
    }

    /// Starts a server without a part of its directory, as if a disk was not mounted or files were deleted.
    ///
    /// # Panics
    /// If it becomes ready: it would have lost acknowledged writes.
    pub(super) async fn start_without(&mut self, name: &str, part: &str) {
        note!("server {name} starts without its {part}");
        let directory = self.directory(name);
        let lost = directory.join(part);
        let aside = directory.join("elsewhere");
        file::rename(&lost, &aside, Durability::Cached).unwrap();
        let server = &self.servers[name];
        self.refuse(name, name, &address(server.number, server.moves), &directory)
            .await;
        fs::remove_dir_all(&lost).ok();
        file::rename(aside, lost, Durability::Cached).unwrap();
    }

    /// Starts a copy of a running server's disk on another machine.
    ///
    /// # Panics
    /// If the copy becomes ready: it would replace the server.
    pub(super) async fn start_copy(&mut self, name: &str) {
        let host = format!("copy-of-{name}");
        let directory = self.root.join("copy");
        note!("a copy of server {name} starts");
        copy(&self.directory(name), &directory);
        let elsewhere = format!("10.9.9.{}:7443", self.servers[name].number);
        self.refuse(name, &host, &elsewhere, &directory).await;
        fs::remove_dir_all(directory).unwrap();
    }

    /// Runs a server that must not become ready, until it ends.
    async fn refuse(&self, name: &str, host: &str, address: &str, directory: &Path) {
        let wire = Wire::through(self.wires.begin(host));
        let config = config(name, &self.servers[name].begin, address, directory, wire);
        let (ready, _) = oneshot::channel();
        let runs = skep_server::run(config, ready, CancellationToken::new());
        match timeout(READY_WITHIN, runs).await {
            Ok(Err(error)) => {
                // The directory has another name in each run.
                let message = error.to_string().replace(&self.root.display().to_string(), "…");
                note!("it does not start: {message}");
            }
            _ => panic!("server {name} has started at {address}, and must not"),
        }
        self.wires.end(host, false);
    }

    /// Stops a server abruptly: its process is killed, or its machine loses power.
    pub(super) fn crash(&mut self, name: &str, silently: bool) {
        let old = self.directory(name);
        let server = self.servers.get_mut(name).unwrap();
        let Some(Running { ended, shutdown }) = server.running.take() else {
            return;
        };
        note!(
            "server {name} {}",
            if silently { "loses power" } else { "is killed" }
        );
        self.wires.end(name, silently);
        server.life += 1;
        copy(&old, &self.directory(name));
        // Its remaining tasks cannot reach anybody, and its directory is no longer used.
        shutdown.cancel();
        tokio::spawn(async move {
            ended.await.ok();
            fs::remove_dir_all(old).ok();
        });
    }

    /// Stops a server for good, together with its disk.
    pub(super) fn lose(&mut self, name: &str) {
        self.crash(name, true);
        fs::remove_dir_all(self.directory(name)).unwrap();
    }

    /// Sets how a server starts after it has lost its disk.
    pub(super) fn set_start_mode(&mut self, name: &str, begin: StartMode) {
        self.servers.get_mut(name).unwrap().begin = begin;
    }

    /// Stops a server gracefully.
    pub(super) async fn stop(&mut self, name: &str) {
        if let Some(Running { ended, shutdown }) = self.servers.get_mut(name).unwrap().running.take() {
            note!("server {name} stops");
            shutdown.cancel();
            ended.await.ok();
            self.wires.end(name, false);
        }
    }

    /// Names of the running servers.
    pub(super) fn up(&self) -> Vec<String> {
        let up = self.servers.iter().filter(|(_, server)| server.running.is_some());
        up.map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn all(&self) -> Vec<String> {
        self.servers.keys().cloned().collect()
    }

    /// Their addresses by name.
    pub(super) fn addresses(&self) -> BTreeMap<String, String> {
        let addresses = self
            .servers
            .iter()
            .map(|(name, server)| (name.clone(), address(server.number, server.moves)));
        addresses.collect()
    }

    /// Path of the server's Unix socket.
    pub(super) fn socket(&self, name: &str) -> String {
        self.directory(name).join("skep.sock").display().to_string()
    }

    /// The server's data directory.
    pub(super) fn directory(&self, name: &str) -> PathBuf {
        self.root.join(format!("{name}.{}", self.servers[name].life))
    }
}

/// A server that ends by itself is a failure.
async fn watched(
    name: String,
    runs: impl Future<Output = Result<(), ServerError>>,
    shutdown: CancellationToken,
) -> Result<(), ServerError> {
    let ended = runs.await;
    if let Err(error) = &ended {
        note!("server {name} ended: {error}");
        assert!(shutdown.is_cancelled(), "server {name} ended by itself: {error}");
    }
    ended
}

fn config(name: &str, begin: &StartMode, address: &str, directory: &Path, wire: Wire) -> ServerConfig {
    let cluster = ClusterConfig {
        home: directory.to_owned(),
        begin: begin.clone(),
        name: name.to_owned(),
        listen: address.parse().unwrap(),
        advertise: address.to_owned(),
        learner: false,
        new_node: None,
    };
    ServerConfig {
        socket: directory.join("skep.sock"),
        cluster: Some(cluster),
        wire,
        ..ServerConfig::new(directory.join("server"))
    }
}
