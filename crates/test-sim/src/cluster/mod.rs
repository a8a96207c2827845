//! Simulates the whole cluster: real servers and agents, with TLS and gRPC over a simulated network, and container engines
//! in memory. Servers and agents crash, machines lose power and connections fail, while a user scales, updates and deletes
//! workloads.

mod agents;
mod chaos;
mod engine;
mod history;
mod invariants;
mod outages;
mod restored;
mod servers;
mod user;
mod wires;
pub(crate) mod workloads;

use std::{path::Path, time::Duration};

use agents::Agents;
use chaos::Chaos;
use invariants::{
    acknowledged::Acknowledged, binding::Bindings, convergence::ObservedState, copies::Copies,
    evictions::Evictions, volumes::Volumes,
};
use servers::{Servers, address};
use skep_api::{ConfigMap, Deployment, Event, Node, Pod};
use skep_proto::JoinRole;
use skep_server::StartMode;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use user::User;
use wires::SimNetwork;

use crate::{hermetic, random, trace::note, world::now};

/// Duration of the phase with failures.
const FAULT_PHASE: Duration = Duration::from_secs(240);

/// Deadline for convergence after the failures: lost nodes have to return, and abandoned pods to be removed.
const CONVERGES_WITHIN: Duration = Duration::from_secs(240);

/// How long the user waits for an operation before continuing.
const USER_TIMEOUT: Duration = Duration::from_secs(30);

const SERVERS: u8 = 3;

/// The most nodes that join during the failures.
const LATE_NODES: u32 = 2;

const DEPLOYMENTS: [&str; 3] = ["web", "api", "db"];
const SINGLES: [&str; 2] = ["solo", "lone"];

struct Cluster {
    wires: SimNetwork,
    servers: Servers,
    agents: Agents,
    user: User,
    /// [`Cluster::sockets`] at the last observation, for clients that run beside the failures. A crashed server gets another one.
    published: watch::Sender<Vec<String>>,
    bindings: Bindings,
    notes: Acknowledged,
    evictions: Evictions,
    copies: Copies,
    volumes: Volumes,
    /// The servers were replaced from a snapshot.
    is_restored: bool,
}

/// Runs a seed; returns its statistics.
pub(crate) async fn run(root: &Path) -> String {
    skep_pki::install_crypto();
    let copies = Copies::default();
    let mut cluster = Cluster::start(root, copies.clone()).await;
    cluster.converge("at the start").await;
    let mut chaos = Chaos::default();
    chaos.inject_faults(&mut cluster, FAULT_PHASE).await;
    chaos.heal_all(&mut cluster).await;
    let took = cluster.converge("in the end").await;
    restored::start_over(&mut cluster, root).await;
    cluster.converge("after a restored snapshot").await;
    format!(
        "{:.0} s, {}; {} pods, {} containers started, {} pods evicted, {} notes kept; {}; converged in {:.1} s",
        hermetic::elapsed().as_secs_f64(),
        cluster.wires.summary(),
        cluster.bindings.count(),
        copies.started(),
        cluster.evictions.count(),
        cluster.notes.count(),
        chaos.summary(),
        took.as_secs_f64(),
    )
}

impl Cluster {
    /// Starts servers, nodes and a few pods.
    async fn start(root: &Path, copies: Copies) -> Self {
        let wires = SimNetwork::default();
        let mut servers = Servers::new(&wires, root);
        let user = User::new("user", wires.begin("user"));
        let first = servers.add(StartMode::Init);
        servers.run(std::slice::from_ref(&first)).await;
        let socket = servers.socket(&first);
        let token = user
            .token(&socket, JoinRole::Server, u32::from(SERVERS) - 1)
            .await;
        let join = StartMode::Join {
            servers: vec![address(1, 0)],
            token,
        };
        // The other servers get their numbers together, and join in any order.
        let others: Vec<String> = (1..SERVERS).map(|_| servers.add(join.clone())).collect();
        servers.run(&others).await;
        let nodes = random::range(2..5);
        let mut tokens = Vec::new();
        for _ in 0..nodes + LATE_NODES {
            // Tokens with a single use: a lost answer must not use them up.
            tokens.push(user.token(&socket, JoinRole::Agent, 1).await);
        }
        let addresses = (1..=SERVERS).map(|number| address(number, 0)).collect();
        let volumes = Volumes::default();
        let watched = (copies.clone(), volumes.clone());
        let mut agents = Agents::new(&wires, root.to_owned(), addresses, tokens, watched);
        for _ in 0..nodes {
            agents.add().await;
        }
        let mut cluster = Self {
            wires,
            servers,
            agents,
            user,
            published: watch::Sender::default(),
            bindings: Bindings::default(),
            notes: Acknowledged::default(),
            evictions: Evictions::default(),
            copies,
            volumes,
            is_restored: false,
        };
        for name in DEPLOYMENTS {
            let desire_deployment = cluster.user.desire_deployment(name, random::range(1..4), false);
            cluster.user.apply(&cluster.sockets(), desire_deployment).await;
        }
        for name in SINGLES {
            let desire_deployment = cluster.user.desire_single(name);
            cluster.user.apply(&cluster.sockets(), desire_deployment).await;
        }
        cluster
    }

    /// Sockets of the running servers.
    fn sockets(&self) -> Vec<String> {
        self.servers
            .up()
            .iter()
            .map(|name| self.servers.socket(name))
            .collect()
    }

    /// Checks the invariants that always hold, as far as a server answers.
    async fn observe(&mut self) {
        self.volumes.check_mounts();
        self.evictions.record_clocks(hermetic::ahead());
        self.evictions.note(self.can_take_pods(), now());
        let sockets = self.sockets();
        self.published.send_replace(sockets.clone());
        if let Ok(Ok(pods)) = timeout(USER_TIMEOUT, self.user.list::<Pod>(&sockets, true)).await {
            self.bindings.observe(&pods);
        }
        if let Ok(Ok(events)) = timeout(USER_TIMEOUT, self.user.list::<Event>(&sockets, true)).await {
            self.evictions.observe(&events, now());
        }
        if let Ok(Ok(notes)) = timeout(USER_TIMEOUT, self.user.list::<ConfigMap>(&sockets, false)).await {
            self.notes.observe(&notes);
        }
    }

    /// True if a working node can reach a running server.
    fn can_take_pods(&self) -> bool {
        let servers = self.servers.up();
        let nodes = self.agents.up().into_iter();
        nodes
            .filter(|node| !self.agents.engine(node).is_away())
            .any(|node| servers.iter().any(|server| !self.wires.is_cut(&node, server)))
    }

    /// The user creates a small object that is never changed.
    async fn write_note(&mut self) -> &'static str {
        let (name, note) = self.user.desire_note();
        let sockets = self.sockets();
        if self.submit(async |user| user.apply(&sockets, note).await).await {
            self.notes.note(name);
        }
        "note"
    }

    /// The user scales or updates a deployment.
    async fn change_deployment(&mut self) -> &'static str {
        let Some(name) = random::choose(&DEPLOYMENTS) else {
            return "nothing";
        };
        let roll = random::permille(500);
        let desire_deployment = self.user.desire_deployment(name, random::range(0..6), roll);
        let sockets = self.sockets();
        self.submit(async |user| user.apply(&sockets, desire_deployment).await)
            .await;
        if roll { "rollout" } else { "scale" }
    }

    /// The user deletes a bare pod, or creates it again.
    async fn change_single(&mut self) -> &'static str {
        let Some(name) = random::choose(&SINGLES) else {
            return "nothing";
        };
        let sockets = self.sockets();
        if self.user.singles.contains(name) {
            self.submit(async |user| user.delete_pod(&sockets, name).await)
                .await;
            "pod deleted"
        } else {
            let desire_deployment = self.user.desire_single(name);
            self.submit(async |user| user.apply(&sockets, desire_deployment).await)
                .await;
            "pod made anew"
        }
    }

    /// Sends a request of the user; if no server accepts it in time, it is repeated after the failures. True if it was
    /// accepted.
    async fn submit(&mut self, request: impl AsyncFnOnce(&mut User)) -> bool {
        let taken = timeout(USER_TIMEOUT, request(&mut self.user)).await.is_ok();
        if !taken {
            note!("the user has timed out");
        }
        taken
    }

    /// Waits until the cluster has converged; returns how long that took.
    async fn converge(&mut self, when: &str) -> Duration {
        let began = Instant::now();
        let mut last = String::new();
        while began.elapsed() < CONVERGES_WITHIN {
            match self.divergence().await {
                None => {
                    self.observe().await;
                    return began.elapsed();
                }
                Some(divergence) if divergence != last => {
                    note!("not converged: {divergence}");
                    last = divergence;
                }
                Some(_) => {}
            }
            self.restore().await;
            sleep(Duration::from_secs(1)).await;
        }
        panic!("{when}, after {CONVERGES_WITHIN:?}: {last}");
    }

    async fn divergence(&mut self) -> Option<String> {
        let sockets = self.sockets();
        let accepted = async {
            Ok::<_, tonic::Status>(ObservedState {
                servers: self.user.servers(&sockets).await?,
                deployments: self.user.list::<Deployment>(&sockets, false).await?,
                nodes: self.user.list::<Node>(&sockets, false).await?,
                pods: self.user.list::<Pod>(&sockets, false).await?,
                engines: self
                    .agents
                    .engines()
                    .into_iter()
                    .map(|(node, engine)| (node, engine.all()))
                    .collect(),
            })
        };
        match accepted.await {
            Ok(observed) => {
                self.bindings.observe(&observed.pods);
                observed.divergence(
                    &self.servers.addresses(),
                    &self.user.deployments,
                    &self.user.singles,
                )
            }
            Err(status) => Some(format!("no server answers: {}", status.message())),
        }
    }

    /// Repeats failed requests, and creates evicted bare pods again, as their owner, the user, would. Deletes pods that come
    /// back with a snapshot after their node has stopped them: they have failed and are replaced.
    async fn restore(&mut self) {
        let sockets = self.sockets();
        let Ok(pods) = self.user.list::<Pod>(&sockets, false).await else {
            return;
        };
        for name in SINGLES {
            let there = pods.iter().find(|pod| pod.metadata.name == name);
            match (self.user.singles.contains(name), there) {
                (true, None) => {
                    let desire_deployment = self.user.desire_single(name);
                    self.submit(async |user| user.apply(&sockets, desire_deployment).await)
                        .await;
                }
                (false, Some(pod)) if !pod.metadata.is_deleting() => {
                    self.submit(async |user| user.delete_pod(&sockets, name).await)
                        .await;
                }
                _ => {}
            }
        }
        let is_over = |pod: &&Pod| pod.is_terminal() && pod.metadata.controller().is_some();
        for pod in pods.iter().filter(is_over).filter(|_| self.is_restored) {
            self.user.delete_pod(&sockets, &pod.metadata.name).await;
        }
        let deployments = self.user.deployments.clone();
        for (name, replicas) in deployments {
            let desire_deployment = self.user.desire_deployment(&name, replicas, false);
            self.submit(async |user| user.apply(&sockets, desire_deployment).await)
                .await;
        }
    }
}
