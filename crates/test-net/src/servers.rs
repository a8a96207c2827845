//! Starts, stops and crashes the stores of a cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};

use futures::future::join_all;
use skep_state::{Change, Entry};
use skep_store::{Member, Store, StoreConfig};
use skep_test_kit::namespace;

use crate::{
    host::{Host, Image},
    net::{Alive, Net},
    wait::{TIMEOUT, wait_until},
};

/// The servers of a cluster, by their numbers.
pub struct Servers {
    /// The network between the servers.
    pub net: Net,
    servers: BTreeMap<u64, Server>,
    configure: Box<dyn Fn(StoreConfig) -> StoreConfig + Send + Sync>,
    /// The directory of a simulation; `None` in real time.
    root: Option<PathBuf>,
    timeout: Duration,
    /// How often a server has got a new address.
    moves: u32,
}

/// A running server, as clients see it.
#[derive(Clone)]
pub struct Running {
    /// The server's store.
    pub store: Store,
    /// Ends with this run of the server.
    pub alive: Alive,
}

struct Server {
    host: Host,
    member: Member,
    running: Option<Running>,
}

impl Drop for Servers {
    fn drop(&mut self) {
        // Simulated servers end with the caller's runtime.
        if self.root.is_none() {
            for id in self.up() {
                self.crash(id);
            }
        }
    }
}

/// The server with this number, at its first address.
pub fn member(id: u64) -> Member {
    Member::new(id, format!("server-{id}"), format!("server-{id}:7443"))
}

impl Servers {
    /// A cluster with this number of voters and the namespace `default`.
    pub async fn start(count: u64, net: Net) -> Self {
        Self::configured(count, net, |config| config).await
    }

    /// As [`Servers::start`], with another configuration.
    pub async fn configured(
        count: u64,
        net: Net,
        configure: impl Fn(StoreConfig) -> StoreConfig + Send + Sync + 'static,
    ) -> Self {
        let mut servers = Self::none(net);
        servers.configure = Box::new(configure);
        servers.bootstrap(count).await;
        servers
    }

    /// As [`Servers::configured`], on the caller's runtime and clock, with directories below `root` and this timeout for waits.
    pub async fn simulated(
        count: u64,
        net: Net,
        configure: fn(StoreConfig) -> StoreConfig,
        root: &Path,
        timeout: Duration,
    ) -> Self {
        let mut servers = Self::none(net);
        servers.configure = Box::new(configure);
        servers.root = Some(root.to_owned());
        servers.timeout = timeout;
        servers.bootstrap(count).await;
        servers
    }

    /// No server yet.
    pub fn none(net: Net) -> Self {
        Self {
            net,
            servers: BTreeMap::new(),
            configure: Box::new(|config| config),
            root: None,
            timeout: TIMEOUT,
            moves: 0,
        }
    }

    async fn bootstrap(&mut self, count: u64) {
        self.add(&member(1));
        self.run(1).await;
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: skep_test_kit::start(),
            changes: vec![Change::create(namespace("default"))],
        };
        self.store(1).propose(entry).await.unwrap()[0].as_ref().unwrap();
        for id in 2..=count {
            self.join(member(id)).await;
        }
    }

    /// Adds a server with an empty directory.
    pub fn add(&mut self, member: &Member) {
        let server = Server {
            host: match &self.root {
                Some(root) => Host::simulated(root, member.id),
                None => Host::threaded(),
            },
            member: member.clone(),
            running: None,
        };
        self.servers.insert(member.id, server);
    }

    /// Adds a server and makes it a voter.
    pub async fn join(&mut self, member: Member) {
        let other = self.up()[0];
        self.join_at(other, member).await;
    }

    /// Adds a server and makes it a voter, through the server `other`.
    pub async fn join_at(&mut self, other: u64, member: Member) {
        let id = member.id;
        self.add(&member);
        self.run(id).await;
        let other = self.store(other);
        other.add_learner(member).await.unwrap();
        other.promote(id).await.unwrap();
    }

    /// Starts a stopped server: the first one creates a cluster, others join it.
    pub async fn run(&mut self, id: u64) {
        let server = &self.servers[&id];
        let config = StoreConfig::new(server.host.dir()).member(server.member.clone());
        let config = if id == 1 { config } else { config.join() };
        let config = (self.configure)(config);
        self.run_with(config).await;
    }

    /// Starts a stopped server with this configuration, and connects it to the network.
    pub async fn run_with(&mut self, config: StoreConfig) {
        let id = config.member.id;
        let server = self.servers.get_mut(&id).unwrap();
        server.member = config.member.clone();
        let alive = Alive::default();
        let config = config.transport(self.net.wire(id, alive.clone()));
        let opened = server.host.open(config).await;
        let (store, runtime) = opened.unwrap_or_else(|error| panic!("server {id}: {error}"));
        let revision = store.state().revision();
        self.net
            .note(format_args!("server {id} runs, at revision {revision}"));
        self.net
            .listen(&server.member.address, &store, alive.clone(), runtime);
        server.running = Some(Running { store, alive });
    }

    /// Stops a server abruptly.
    pub fn crash(&mut self, id: u64) {
        let server = self.servers.get_mut(&id).unwrap();
        if let Some(Running { store, alive }) = server.running.take() {
            self.net.note(format_args!("server {id} crashes"));
            alive.end();
            self.net.hang_up(&server.member.address);
            server.host.crash(store);
        }
    }

    /// Stops a server gracefully.
    pub async fn stop(&mut self, id: u64) {
        let server = self.servers.get_mut(&id).unwrap();
        if let Some(Running { store, alive }) = server.running.take() {
            self.net.note(format_args!("server {id} stops"));
            // Requests of other servers are answered until it has stopped.
            server.host.shut_down(store).await;
            alive.end();
            self.net.hang_up(&server.member.address);
            server.host.end_runtime();
        }
    }

    /// Stops a server, copies its disk, and starts it again.
    pub async fn image(&mut self, id: u64) -> Image {
        self.stop(id).await;
        let image = self.servers.get_mut(&id).unwrap().host.image();
        self.run(id).await;
        image
    }

    /// Puts an older copy of its disk into a stopped server.
    pub fn restore(&mut self, id: u64, image: &Image) {
        self.net.note(format_args!("server {id} gets an older disk"));
        self.servers.get_mut(&id).unwrap().host.restore(image);
    }

    /// Gives a stopped server an address that no server had yet.
    pub fn renumber(&mut self, id: u64) {
        self.moves += 1;
        self.servers.get_mut(&id).unwrap().member.address = format!("moved-{}:7443", self.moves);
    }

    /// Lets the running servers search for each other, as after a search on their link.
    pub async fn reunite(&self) {
        let addresses = self
            .up()
            .into_iter()
            .map(|id| self.servers[&id].member.address.clone());
        let addresses: BTreeSet<String> = addresses.collect();
        let stores = self.stores();
        join_all(stores.iter().map(|store| store.meet_at(addresses.clone()))).await;
    }

    /// The store of a running server.
    pub fn store(&self, id: u64) -> Store {
        self.servers[&id].running.as_ref().unwrap().store.clone()
    }

    /// A server's data directory.
    pub fn dir(&self, id: u64) -> &Path {
        self.servers[&id].host.dir()
    }

    /// Numbers of the running servers.
    pub fn up(&self) -> Vec<u64> {
        let up = self.servers.iter().filter(|(_, server)| server.running.is_some());
        up.map(|(id, _)| *id).collect()
    }

    /// All running servers.
    pub fn running(&self) -> Vec<Running> {
        self.servers
            .values()
            .filter_map(|server| server.running.clone())
            .collect()
    }

    /// The stores of all running servers.
    pub fn stores(&self) -> Vec<Store> {
        self.up().into_iter().map(|id| self.store(id)).collect()
    }

    /// The number of the leader, once a majority of the running servers agrees on it.
    pub async fn leader(&self) -> u64 {
        let mut found = 0;
        wait_until(self.timeout, "a server leads", async || {
            for id in self.up() {
                let follows = |store: &Store| store.leader().is_some_and(|leader| leader.id == id);
                let followers = self.stores().iter().filter(|store| follows(store)).count();
                if *self.store(id).leadership().borrow() && followers * 2 > self.up().len() {
                    found = id;
                    return true;
                }
            }
            false
        })
        .await;
        found
    }

    /// A running server that is not the leader.
    pub async fn follower(&self) -> u64 {
        let leader = self.leader().await;
        self.up().into_iter().find(|id| *id != leader).unwrap()
    }

    /// Waits until all running servers have applied the same entries, and checks that their states are equal.
    pub async fn settle(&self) {
        wait_until(self.timeout, "all servers have the same state", async || {
            let states: Vec<_> = self.stores().iter().map(Store::state).collect();
            states
                .windows(2)
                .all(|pair| pair[0].revision() == pair[1].revision())
        })
        .await;
        // Refused entries do not increase the revision, but are remembered: a linearizable read waits for them.
        let mut states = Vec::new();
        for store in self.stores() {
            states.push(store.read().await.unwrap());
        }
        for pair in states.windows(2) {
            assert!(pair[0] == pair[1], "the same revision, and yet another state");
        }
    }
}
