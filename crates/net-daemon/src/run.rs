//! The life of the process: follows an agent, goes on without one, and drains after a successor has taken over.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, RwLock},
    time::Duration,
};

use futures::future::join_all;
use serde::de::DeserializeOwned;
use skep_api::{Kind, ObjectKey};
use skep_net_plan::facts::Facts;
use skep_sys::{RwLocked, with_causes};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    net::{
        UnixStream,
        unix::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, MissedTickBehavior, interval_at, sleep},
};

use crate::{
    Call, Config, NetdCommand, Report,
    attachments::Attachments,
    balancer::Balancer,
    handover::{self, HandoverListener, HandoverState, Takeover},
    line,
    mesh::Mesh,
    names::Names,
    node::{ClusterView, Node, blocking},
    routes::Routes,
    sockets::Sockets,
};

/// The interval at which ended pods are looked for, and a process without an agent checks whether it is needed.
const PRUNE_EVERY: Duration = Duration::from_secs(2);

/// Each this many pods lengthen that interval by [`PRUNE_EVERY`], so that an idle node's work does not grow with its pods.
const PODS_PER_PRUNE: usize = 64;

/// The interval at which a replaced process checks its connections.
const DRAIN_EVERY: Duration = Duration::from_secs(1);

/// How long a replaced process has for the queries that it has accepted.
const QUERIES_GRACE: Duration = Duration::from_secs(10);

/// The interval of [`Report::Checked`].
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Reports caused by traffic that wait for the agent.
const REPORTS_MAX: usize = 1024;

type Commands = Lines<BufReader<OwnedReadHalf>>;

struct Services {
    node: Arc<Node>,
    names: Names,
    mesh: Mesh,
    attachments: Attachments,
    balancer: Balancer,
}

/// Serves the node whose agent has this data directory and is at the other end of `agent`. Returns when nothing is left to serve.
///
/// # Errors
/// If a command cannot be decoded, or the socket for a successor cannot be created.
pub async fn run(directory: PathBuf, agent: UnixStream) -> io::Result<()> {
    let (input, output) = agent.into_split();
    let mut commands = BufReader::new(input).lines();
    let Some(config) = read::<Config>(&mut commands).await? else {
        return Ok(());
    };
    let mut tasks = JoinSet::new();
    let flows_every = config.flows_every;
    let services = Arc::new(Services::new(directory, config, output, &mut tasks));
    tasks.spawn(Arc::clone(&services).check());
    loop {
        match read(&mut commands).await? {
            Some(NetdCommand::Begin) => break,
            Some(command) => services.apply(command, &mut tasks),
            None => return Ok(()),
        }
    }
    let handover_listener = services.begin().await?;
    let is_replaced = tokio::select! {
        is_replaced = services.serve(commands, &handover_listener, &mut tasks) => is_replaced?,
        () = services.work(flows_every) => false,
    };
    if is_replaced {
        drop(handover_listener);
        services.drain().await;
    }
    Ok(())
}

impl Services {
    fn new(directory: PathBuf, config: Config, output: OwnedWriteHalf, tasks: &mut JoinSet<()>) -> Self {
        let (reports, all) = mpsc::unbounded_channel();
        let (limited, some) = mpsc::channel(REPORTS_MAX);
        tasks.spawn(write(output, all, some));
        let node = Arc::new(Node {
            name: config.node,
            directory,
            known: RwLock::new(ClusterView {
                facts: Facts::default(),
                settings: config.settings,
            }),
            changes: watch::Sender::default(),
            state: watch::Sender::default(),
            sockets: Sockets::default(),
            routes: Routes::default(),
            reports,
            limited,
        });
        Self {
            names: Names::new(Arc::clone(&node), config.domains),
            mesh: Mesh::new(Arc::clone(&node)),
            attachments: Attachments::new(Arc::clone(&node)),
            balancer: Balancer::new(Arc::clone(&node)),
            node,
        }
    }

    /// Feeds the agent's watchdog, also during a takeover. Returns without an agent.
    async fn check(self: Arc<Self>) {
        while self.node.state().agent_lost.is_none() {
            sleep(CHECK_EVERY).await;
            self.node.report(Report::Checked(self.names.check().await));
            self.node
                .report(Report::FailingNameServers(self.names.failing_servers().await));
        }
    }

    /// Takes over from a predecessor, if there is one.
    async fn begin(&self) -> io::Result<HandoverListener> {
        let directory = self.node.directory.clone();
        let taken = blocking(move || handover::take_over(&directory)).await;
        let taken = taken.unwrap_or_else(|error| {
            // One that hangs has been killed. Any other ends without its socket, and frees its ports.
            tracing::warn!(%error, "the previous netd did not hand over");
            None
        });
        let Some(Takeover {
            handover_state,
            sockets,
            predecessor,
        }) = taken
        else {
            return HandoverListener::listen(&self.node.directory);
        };
        self.node.sockets.inherit(sockets);
        self.adopt(handover_state).await;
        let handover_listener = HandoverListener::listen(&self.node.directory)?;
        predecessor.confirm();
        Ok(handover_listener)
    }

    async fn adopt(&self, handover_state: HandoverState) {
        self.node.state.send_modify(|state| {
            state.readiness.is_ready.get_or_insert(handover_state.is_ready);
        });
        self.balancer.resume(handover_state.announced);
        // The agent's certificates come last, and so replace the others.
        self.mesh.set_certificates(
            [
                handover_state.certificates,
                self.mesh.handover_state().certificates,
            ]
            .concat(),
        );
        let dns_clients = handover_state.dns_clients.into_iter().map(Call::Answer);
        let pods = handover_state.pods.into_iter().map(Call::Protect);
        let own = handover_state
            .node_proxy
            .map(|gateway| Call::NodeProxy { gateway, port: 0 });
        let attached = handover_state.attached.into_iter().map(Call::Attach);
        let calls = dns_clients
            .chain(pods)
            .chain(attached)
            .chain(own)
            .map(|call| self.call(call));
        for error in join_all(calls).await.into_iter().filter_map(Result::err) {
            tracing::warn!(error, "cannot take over a pod from the previous netd");
        }
    }

    /// True if a successor has taken over; false if there is no agent and no work.
    async fn serve(
        self: &Arc<Self>,
        mut commands: Commands,
        handover_listener: &HandoverListener,
        tasks: &mut JoinSet<()>,
    ) -> io::Result<bool> {
        let mut prune = interval_at(Instant::now() + PRUNE_EVERY, PRUNE_EVERY);
        prune.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let has_agent = self.node.state().agent_lost.is_none();
            if !has_agent && (!handover_listener.is_reachable() || self.is_idle()) {
                return Ok(false);
            }
            tokio::select! {
                command = read(&mut commands), if has_agent => match command? {
                    Some(command) => self.apply(command, tasks),
                    None => self.lose_agent(),
                },
                Some(_) = tasks.join_next() => {}
                Ok(successor) = handover_listener.successor() => match self.hand_over(successor).await {
                    Ok(()) => return Ok(true),
                    Err(error) => tracing::warn!(%error, "a successor did not take over"),
                },
                _ = prune.tick() => {
                    self.names.prune();
                    self.mesh.prune();
                    self.attachments.prune();
                    self.node.sockets.prune();
                    let intervals = 1 + self.mesh.pod_count() / PODS_PER_PRUNE;
                    prune.reset_after(PRUNE_EVERY * intervals as u32);
                }
            }
        }
    }

    /// The work that follows the facts; never returns.
    async fn work(&self, flows_every: Duration) {
        let flows = async {
            loop {
                sleep(flows_every).await;
                self.mesh.report_flows();
            }
        };
        tokio::join!(self.mesh.follow(), self.balancer.run(), flows);
    }

    fn apply(self: &Arc<Self>, command: NetdCommand, tasks: &mut JoinSet<()>) {
        let known = || self.node.known.write_locked();
        let routes = &self.node.routes;
        match command {
            NetdCommand::Snapshot(settings) => {
                let mut known = known();
                known.settings = settings;
                known.facts.begin_snapshot();
                routes.begin_snapshot();
            }
            NetdCommand::Put(object) => {
                known().facts.set(&object);
                routes.proxy().inspect(|proxy| proxy.put(&object));
            }
            NetdCommand::Route(name, plan) => routes.put(name, plan),
            NetdCommand::Remove(kind, namespace, name) => {
                if let Some(kind) = Kind::from_name(&kind) {
                    let key = ObjectKey::new(namespace, name);
                    known().facts.remove(kind, &key);
                    routes.proxy().inspect(|proxy| proxy.remove(kind, &key));
                }
            }
            NetdCommand::Commit => {
                known().facts.end_snapshot();
                routes.commit(&self.node.known().facts, &self.node.directory);
                self.node.changes.send_replace(());
            }
            NetdCommand::NodeReadiness(mut readiness) => self.node.state.send_modify(|state| {
                readiness.is_ready = readiness.is_ready.or(state.readiness.is_ready);
                state.readiness = readiness;
            }),
            NetdCommand::Unreachable(nodes) => self.balancer.set_unreachable(nodes),
            NetdCommand::Credentials(credentials) => self.balancer.set_credentials(&credentials),
            NetdCommand::Certificates(certificates) => self.mesh.set_certificates(certificates),
            NetdCommand::Begin => {}
            NetdCommand::Call(number, call) => {
                let this = Arc::clone(self);
                tasks.spawn(async move { this.node.report(Report::Done(number, this.call(call).await)) });
            }
            NetdCommand::Leave(uid) => {
                self.names.end(&uid);
                self.mesh.leave(&uid);
                self.attachments.leave(&uid);
            }
            NetdCommand::Allowed(number) => self.names.allowed(number),
        }
    }

    async fn call(&self, call: Call) -> Result<u16, String> {
        let done = match call {
            Call::Answer(dns_client) => return self.names.serve(dns_client).await.map(|()| 0),
            Call::Protect(pod) => self.mesh.enter(pod).await.map(|()| 0),
            Call::Attach(pod) => self.attachments.enter(pod).map(|()| 0).map_err(Into::into),
            Call::NodeProxy { gateway, port } => self.mesh.start_node_proxy(gateway, port),
        };
        done.map_err(|error| with_causes(&error))
    }

    fn lose_agent(&self) {
        self.node
            .state
            .send_modify(|state| state.agent_lost = Some(Instant::now()));
        self.names.stop_waiting();
        self.node.changes.send_replace(());
    }

    fn is_idle(&self) -> bool {
        self.mesh.is_empty() && self.names.dns_clients().is_empty() && self.balancer.is_idle()
    }

    async fn hand_over(&self, successor: std::os::unix::net::UnixStream) -> io::Result<()> {
        let handover_state = HandoverState {
            dns_clients: self.names.dns_clients(),
            is_ready: self.node.state().is_ready(),
            announced: self.balancer.announced(),
            attached: self.attachments.pods(),
            ..self.mesh.handover_state()
        };
        let sockets = self.node.sockets.all();
        blocking(move || handover::hand_over(successor, handover_state, &sockets)).await?;
        self.node.state.send_modify(|state| state.is_replaced = true);
        Ok(())
    }

    /// Carries the open connections to their end, however long that takes.
    async fn drain(&self) {
        self.names.stop_listening();
        self.mesh.stop_listening();
        self.attachments.stop();
        self.node.routes.proxy().inspect(|proxy| proxy.leave());
        let replaced = Instant::now();
        loop {
            sleep(DRAIN_EVERY).await;
            let is_drained = self.mesh.drain();
            if replaced.elapsed() >= QUERIES_GRACE {
                self.names
                    .dns_clients()
                    .iter()
                    .for_each(|dns_client| self.names.end(&dns_client.uid));
                if is_drained {
                    return;
                }
            }
        }
    }
}

/// The next message; `None` if the agent has ended, also in the middle of a line.
async fn read<T: DeserializeOwned>(commands: &mut Commands) -> io::Result<Option<T>> {
    let Ok(Some(line)) = commands.next_line().await else {
        return Ok(None);
    };
    // From bytes: that decoder of objects is compiled in `api` already.
    match serde_json::from_slice(line.as_bytes()) {
        Err(error) if error.is_eof() => Ok(None),
        decoded => Ok(Some(decoded?)),
    }
}

/// Returns when the agent has ended.
async fn write(
    mut output: OwnedWriteHalf,
    mut reports: mpsc::UnboundedReceiver<Report>,
    mut limited: mpsc::Receiver<Report>,
) {
    loop {
        let report = tokio::select! {
            biased;
            Some(report) = reports.recv() => report,
            Some(report) = limited.recv() => report,
            else => return,
        };
        if output.write_all(&line(&report)).await.is_err() {
            return;
        }
    }
}
