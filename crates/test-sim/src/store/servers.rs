//! The servers. After a crash, only what their disk had made durable remains.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use skep_state::Change;
use skep_store::{Member, Store, StoreConfig};
use skep_test_kit::namespace;

use crate::{
    files::copy,
    net::{Alive, Net},
    random,
    trace::note,
    world::{entry, until},
};

/// The number of the server that hands the lead on.
const WITNESS: u64 = 3;

/// The servers by number.
pub(super) struct Servers {
    pub(super) net: Net,
    root: PathBuf,
    servers: BTreeMap<u64, Server>,
    /// How often a server has got a new address.
    moves: u32,
}

/// A running server, as clients see it.
#[derive(Clone)]
pub(super) struct Running {
    pub(super) store: Store,
    pub(super) alive: Alive,
}

struct Server {
    member: Member,
    /// How often it has crashed: each new run begins with a copy of the directory.
    life: u32,
    running: Option<Running>,
}

pub(super) fn member(id: u64) -> Member {
    Member::new(id, format!("server-{id}"), format!("server-{id}:7443"))
}

impl Servers {
    /// A cluster with this number of voters and the namespace `default`.
    pub(super) async fn start(count: u64, root: &Path) -> Self {
        let mut servers = Self {
            net: Net::default(),
            root: root.to_owned(),
            servers: BTreeMap::new(),
            moves: 0,
        };
        servers.add(&member(1));
        servers.run(1).await;
        let first = servers.store(1);
        let made = first
            .propose(entry("", [Change::create(namespace("default"))]))
            .await;
        made.unwrap()[0].as_ref().unwrap();
        for id in 2..=count {
            servers.add(&member(id));
            servers.run(id).await;
            first.add_learner(member(id)).await.unwrap();
            first.promote(id).await.unwrap();
        }
        servers
    }

    /// Adds a server with an empty directory.
    pub(super) fn add(&mut self, member: &Member) {
        let server = Server {
            member: member.clone(),
            life: 0,
            running: None,
        };
        self.servers.insert(member.id, server);
    }

    /// Starts a stopped server: the first one creates a cluster, others join it.
    pub(super) async fn run(&mut self, id: u64) {
        let server = &self.servers[&id];
        let alive = Alive::default();
        let config = StoreConfig::new(self.directory(id))
            .member(server.member.clone())
            .transport(self.net.wire(id, alive.clone()));
        let config = if id == 1 { config } else { config.join() };
        let store = Store::open(settings(config))
            .await
            .unwrap_or_else(|error| panic!("server {id}: {error}"));
        note!("server {id} runs, at revision {}", store.state().revision());
        let server = self.servers.get_mut(&id).unwrap();
        self.net.listen(&server.member.address, &store, alive.clone());
        server.running = Some(Running { store, alive });
    }

    /// Stops a server abruptly, like a power cut.
    pub(super) fn crash(&mut self, id: u64) {
        let old = self.directory(id);
        let server = self.servers.get_mut(&id).unwrap();
        let Some(Running { store, alive }) = server.running.take() else {
            return;
        };
        note!("server {id} crashes");
        alive.end();
        self.net.hang_up(&server.member.address);
        server.life += 1;
        copy(&old, &self.directory(id));
        // Its remaining tasks cannot reach anybody, and its directory is no longer used.
        tokio::spawn(async move {
            store.shutdown().await;
            fs::remove_dir_all(old).ok();
        });
    }

    /// Stops a server gracefully.
    pub(super) async fn stop(&mut self, id: u64) {
        let server = self.servers.get_mut(&id).unwrap();
        if let Some(Running { store, alive }) = server.running.take() {
            note!("server {id} stops");
            // Requests of other servers are answered until it has stopped.
            store.shutdown().await;
            alive.end();
            self.net.hang_up(&server.member.address);
        }
    }

    /// Gives a stopped server an address that no server had yet.
    pub(super) fn renumber(&mut self, id: u64) {
        self.moves += 1;
        self.servers.get_mut(&id).unwrap().member.address = format!("moved-{}:7443", self.moves);
    }

    /// Lets the running servers look for each other, as after a search on their link.
    pub(super) async fn reunite(&self) {
        let addresses = self
            .up()
            .into_iter()
            .map(|id| self.servers[&id].member.address.clone());
        let addresses: BTreeSet<String> = addresses.collect();
        let stores = self.stores();
        join_all(stores.iter().map(|store| store.meet_at(addresses.clone()))).await;
    }

    /// The store of a running server.
    pub(super) fn store(&self, id: u64) -> Store {
        self.servers[&id].running.as_ref().unwrap().store.clone()
    }

    /// Numbers of the running servers.
    pub(super) fn up(&self) -> Vec<u64> {
        let up = self.servers.iter().filter(|(_, server)| server.running.is_some());
        up.map(|(id, _)| *id).collect()
    }

    /// All running servers.
    pub(super) fn running(&self) -> Vec<Running> {
        self.servers
            .values()
            .filter_map(|server| server.running.clone())
            .collect()
    }

    pub(super) fn stores(&self) -> Vec<Store> {
        self.running().into_iter().map(|running| running.store).collect()
    }

    /// The number of the leader, once a majority of the running servers agrees on it.
    pub(super) async fn leader(&self) -> u64 {
        let mut found = 0;
        until("a server leads", async || {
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

    /// Stops servers that turn out to be no members: an interrupted membership change may or may not have taken effect.
    async fn send_strangers_away(&mut self) {
        let leader = self.leader().await;
        let members = self.store(leader).members().await;
        for id in self.up() {
            if members.iter().all(|status| status.member.id != id) {
                self.crash(id);
            }
        }
    }

    /// Waits until all members have the same state, and no other server runs.
    pub(super) async fn settle(&mut self) {
        until("all servers have the same state", async || {
            self.send_strangers_away().await;
            let states: Vec<_> = self.stores().iter().map(Store::state).collect();
            // Not the revision alone: entries that change no object are still remembered.
            states.windows(2).all(|pair| pair[0] == pair[1])
        })
        .await;
    }

    fn directory(&self, id: u64) -> PathBuf {
        self.root.join(format!("server-{id}.{}", self.servers[&id].life))
    }
}

/// Small limits, so that snapshots occur within seconds, and a disk that is slow now and then.
fn settings(config: StoreConfig) -> StoreConfig {
    StoreConfig {
        snapshot_entries: 150,
        is_witness: config.member.id == WITNESS,
        heartbeat: Duration::from_millis(60),
        disk_delay: Some(Arc::new(|| {
            let micros = if random::permille(20) { 0..200_000 } else { 0..2000 };
            Duration::from_micros(random::range(micros))
        })),
        ..config
    }
}
