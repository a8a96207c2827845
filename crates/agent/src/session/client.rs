//! Keeps one session with the server; begins another when it breaks. Pods go on meanwhile.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use rand::RngExt;
use skep_agent_node::{
    Link, Machine, NodeHealth, NodeIdentity, Outbox, checkpoint::Checkpoint, clock, config::AgentConfig,
    link::ServerResponse,
};
use skep_api::Struct;
use skep_proto::{
    AgentMessage, Assignments, Generation, GenerationRecorded, Heartbeat, Hello, ServerMessage,
    VolumeOperation, Welcome, agent_message::Message as Up, open_tunnel::Purpose,
    server_message::Message as Down,
};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::{
    TunnelHandles,
    connect::{DialError, Dialer, node_client},
    dispatch::Tunnels,
    generation::Generations,
    reconnect::Reconnect,
};
use crate::{
    alerts::Alerts,
    error::{AgentError, with_causes},
    log_shipping::LogSettings,
    membership::Membership,
    network::Network,
    status::{self, MachineMonitor},
};

/// Changes that come this close together ride in one message.
const COALESCE: Duration = Duration::from_millis(3);

/// The longest time between two heartbeats with evidence, however busy the session is.
const EVIDENCE_EVERY: Duration = Duration::from_secs(10);

/// A part that flaps causes no more heartbeats than this.
const EVIDENCE_DEBOUNCE: Duration = Duration::from_secs(1);

/// Why a node takes no pods of a server whose cluster is not its own.
const OTHER_CLUSTER: &str = "OtherCluster";

/// How long the server may take for its first word.
const WELCOME_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the registration waits for a Node with the new address.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// The handles used by the session.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) network: Arc<Network>,
    pub(crate) alerts: Arc<Alerts>,
    pub(crate) log_settings: LogSettings,
    pub(crate) machine_monitor: Arc<MachineMonitor>,
    pub(crate) tunnel: Arc<TunnelHandles>,
}

/// Keeps a session with the server.
pub(crate) struct Session {
    handles: Arc<Handles>,
    dialer: Dialer,
    generations: Arc<Generations>,
    process: u64,
    membership: Option<Arc<Membership>>,
    assignments: mpsc::Sender<Assignments>,
    /// The Node as the agent would register it.
    node: watch::Receiver<Struct>,
    /// Since when the present session stands.
    connected_since: Option<Instant>,
    /// The last logged error of each server.
    logged: BTreeMap<String, String>,
}

/// Why a session ended.
#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error(transparent)]
    Dial(#[from] DialError),
    #[error("the server ended the session: {}", .0.message())]
    Status(Box<tonic::Status>),
    #[error("the server closed the session")]
    Closed,
    #[error("a replicated volume has lost its connection to the server's machine")]
    Suspected,
    #[error("the node on the server's machine has stopped answering")]
    Unreachable,
    #[error("the server did not welcome the node within {} s", WELCOME_TIMEOUT.as_secs())]
    NoWelcome,
    #[error(
        "the server is of cluster {theirs}, and this node's pods are of {ours}: none is started or removed; bring back the \
         servers of {ours} with their data, or give its pods up: run `skep reset` on this machine, and start again"
    )]
    OtherCluster { ours: String, theirs: String },
}

/// Classifies a server's response.
fn answer(error: &SessionError) -> ServerResponse {
    let SessionError::Status(status) = error else {
        return ServerResponse::None;
    };
    match skep_grpc::status::detail(status) {
        Some(detail) if matches!(detail.reason.as_str(), "BadRequest" | "Forbidden") => {
            ServerResponse::Refused
        }
        Some(_) => ServerResponse::Later,
        None => ServerResponse::None,
    }
}

fn status(status: tonic::Status) -> SessionError {
    SessionError::Status(Box::new(status))
}

impl Session {
    /// # Errors
    /// Where the server's address makes no sense.
    pub(crate) fn new(
        handles: Arc<Handles>,
        membership: Option<Arc<Membership>>,
        assignments: mpsc::Sender<Assignments>,
        node: watch::Receiver<Struct>,
    ) -> Result<Self, AgentError> {
        let dialer = Dialer::new(&handles.config.server, membership.as_ref())?;
        Ok(Self {
            process: rand::random(),
            generations: Generations::open(&handles.config.data_dir),
            handles,
            dialer,
            membership,
            assignments,
            node,
            connected_since: None,
            logged: BTreeMap::new(),
        })
    }

    /// Runs for ever.
    pub(crate) async fn run(mut self) {
        let mut reconnect = Reconnect::default();
        self.dialer.prefer(self.handles.machine.address(), None);
        loop {
            let error = match self.once().await {
                Ok(()) => return,
                Err(error) => error,
            };
            reconnect.ended(self.connected_since.take().map(|since| since.elapsed()));
            let server = self.dialer.target();
            let why = with_causes(&error);
            self.handles.link.down(clock::now(), &why, answer(&error));
            let pause = reconnect.failed(self.dialer.targets());
            let has_changed = self.logged.insert(server.clone(), why.clone()) != Some(why);
            if has_changed || reconnect.should_log() {
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    server,
                    "no session with the server"
                );
            } else {
                tracing::debug!(
                    error = &error as &dyn std::error::Error,
                    server,
                    "no session with the server"
                );
            }
            if let Some(membership) = &self.membership {
                membership.session_failed();
            }
            self.dialer.advance();
            if reconnect.is_first_failure() {
                self.dialer.prefer(self.handles.machine.address(), Some(&server));
            }
            if reconnect.has_tried_all() && self.search().await {
                continue;
            }
            let jitter: f64 = rand::rng().random_range(0.5..1.0);
            tokio::time::sleep(pause.mul_f64(jitter)).await;
        }
    }

    /// One session; `Ok` where nobody takes assignments any more.
    async fn once(&mut self) -> Result<(), SessionError> {
        let server = self.dialer.target();
        let (connection, ends) = self.dialer.dial().await?;
        self.node.mark_unchanged();
        if status::refresh(&self.handles.machine_monitor, ends) {
            // Otherwise other nodes would route to the wrong address for a moment.
            drop(tokio::time::timeout(NODE_TIMEOUT, self.node.changed()).await);
        }
        let mut client = node_client(connection.clone());
        let (up, messages) = mpsc::channel(16);
        let mut generation = self.generations.subscribe();
        let held = *generation.borrow_and_update();
        let _ = up.send(self.hello(held)).await;
        let answered = client.session(ReceiverStream::new(messages));
        let answered = tokio::time::timeout(WELCOME_TIMEOUT, answered).await;
        let answered = answered.map_err(|_| SessionError::NoWelcome)?;
        let mut down = answered.map_err(status)?.into_inner();
        let (heartbeat, beats) = watch::channel(self.welcome(&mut down).await?);
        self.handles.outbox.restart();
        self.handles.link.up(&server, connection);
        self.connected_since = Some(Instant::now());
        tracing::info!(
            cluster = self.handles.identity.cluster(),
            server,
            "session with the server established"
        );
        let mut writer = Writer {
            outbox: Arc::clone(&self.handles.outbox),
            health: Arc::clone(&self.handles.health),
            generation,
            up,
            sent: 0,
        };
        let mut tunnels = Tunnels::new(Arc::clone(&self.handles.tunnel), client);
        let link = Arc::clone(&self.handles.link);
        let dialer = self.dialer.clone();
        let (recorded, records) = watch::channel(None);
        tokio::select! {
            error = writer.run(beats) => Err(error),
            () = link.suspected() => Err(SessionError::Suspected),
            () = link.overtaken(&server, || dialer.servers()) => Err(SessionError::Unreachable),
            never = Arc::clone(&self.generations).keep(records, &self.handles.tunnel.roster) => match never {},
            result = self.read(&mut down, &mut tunnels, &heartbeat, &recorded) => result,
        }
    }

    /// Discovers the servers on the node's link, as their addresses may have changed. True if there is a new one to dial.
    async fn search(&self) -> bool {
        let Some(membership) = &self.membership else {
            return false;
        };
        let cluster_id = self.handles.identity.recorded_cluster();
        membership
            .search(&cluster_id, self.handles.machine.address())
            .await
    }

    fn hello(&mut self, generation: Option<Generation>) -> AgentMessage {
        let hello = Hello {
            node_name: self.handles.config.node_name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            node: Some(self.node.borrow_and_update().clone()),
            network: self.handles.config.connects_pods(),
            format: skep_api::format::NEWEST,
            server_name: self.handles.config.server_name.clone(),
            generation,
            process: self.process,
        };
        AgentMessage {
            message: Some(Up::Hello(hello)),
        }
    }

    /// Handles the server's welcome; returns the heartbeat interval.
    async fn welcome(&self, down: &mut Streaming<ServerMessage>) -> Result<Duration, SessionError> {
        let first = tokio::time::timeout(WELCOME_TIMEOUT, down.message()).await;
        let first = first.map_err(|_| SessionError::NoWelcome)?.map_err(status)?;
        let Some(Down::Welcome(welcome)) = first.ok_or(SessionError::Closed)?.message else {
            return Err(SessionError::NoWelcome);
        };
        let theirs = &welcome.cluster_id;
        let joined = self
            .handles
            .identity
            .join_cluster(theirs, &self.handles.checkpoint);
        let joined = joined.map_err(|ours| SessionError::OtherCluster {
            ours,
            theirs: theirs.clone(),
        });
        // The server lists the node from its hello on: the hello has to state why it takes no pods.
        let why = joined.as_ref().err().map(ToString::to_string);
        self.handles.health.bar(OTHER_CLUSTER, why.as_deref());
        joined?;
        self.apply_welcome(&welcome);
        Ok(heartbeat_of(&welcome))
    }

    /// Stores the addresses that the server announces for itself and its peers.
    fn apply_welcome(&self, welcome: &Welcome) {
        self.handles.link.set_ca_bundle(&welcome.ca_bundle_pem);
        self.handles.alerts.configure(welcome.alerts.as_ref());
        let own_servers = usize::from(!self.handles.config.server_name.is_empty());
        self.generations
            .set_with_only_server(welcome.servers.len() <= own_servers);
        let replace = |logs: &mut _| std::mem::replace(logs, welcome.logs.clone()) != welcome.logs;
        self.handles.log_settings.send_if_modified(replace);
        let Some(membership) = &self.membership else {
            return;
        };
        membership.servers().learn(&welcome.servers);
        if !welcome.ca_bundle_pem.is_empty()
            && let Err(error) = membership.trust(&welcome.ca_bundle_pem)
        {
            let error = &error as &dyn std::error::Error;
            tracing::error!(error, "cannot take over the cluster's CAs");
        }
    }

    async fn read(
        &self,
        down: &mut Streaming<ServerMessage>,
        tunnels: &mut Tunnels,
        heartbeat: &watch::Sender<Duration>,
        recorded: &watch::Sender<Option<GenerationRecorded>>,
    ) -> Result<(), SessionError> {
        loop {
            let message = tokio::select! {
                message = down.message() => message.map_err(status)?.ok_or(SessionError::Closed)?,
                () = tunnels.reap() => continue,
            };
            match message.message {
                Some(Down::Assignments(assignments)) => {
                    self.handles.outbox.confirm(assignments.acknowledged);
                    let taken = self.assignments.send(assignments).await;
                    if taken.is_err() {
                        return Ok(());
                    }
                }
                Some(Down::Ack(ack)) => self.handles.outbox.confirm(ack.messages),
                Some(Down::OpenTunnel(open)) => {
                    if open.purpose.as_ref().is_some_and(is_backup) {
                        self.generations.note_backup();
                    }
                    tunnels.open(open);
                }
                Some(Down::GenerationRecorded(one)) => drop(recorded.send_replace(Some(one))),
                Some(Down::TellAgain(_)) => self.handles.outbox.resend_pods(),
                Some(Down::Welcome(welcome)) => {
                    self.apply_welcome(&welcome);
                    heartbeat.send_replace(heartbeat_of(&welcome));
                }
                Some(Down::Network(facts)) => self.handles.network.learn(facts).await,
                Some(Down::NetworkSettled(settled)) => self.handles.network.settle(settled.revision),
                None => {}
            }
        }
    }
}

fn is_backup(purpose: &Purpose) -> bool {
    let (Purpose::Volume(task) | Purpose::VolumeChanges(task) | Purpose::NodeData(task)) = purpose else {
        return false;
    };
    matches!(
        task.operation(),
        VolumeOperation::Backup | VolumeOperation::BackupTogether
    )
}

/// The heartbeat interval that the server requests.
fn heartbeat_of(welcome: &Welcome) -> Duration {
    Duration::from_secs(u64::from(welcome.heartbeat_seconds.max(1)))
}

/// Until the next sign of life; agents that began together do not stay in step.
fn pause(heartbeat: Duration) -> Duration {
    (heartbeat / 2).mul_f64(rand::rng().random_range(0.8..1.0))
}

/// Sends the outbox's messages, and a heartbeat with the node's evidence when that is due or the outbox is idle.
struct Writer {
    outbox: Arc<Outbox>,
    health: Arc<NodeHealth>,
    generation: watch::Receiver<Option<Generation>>,
    up: mpsc::Sender<AgentMessage>,
    /// Messages since hello.
    sent: u64,
}

impl Writer {
    async fn run(&mut self, heartbeat: watch::Receiver<Duration>) -> SessionError {
        let mut evidence_due = Instant::now();
        let mut advanced = None;
        loop {
            while let Some(message) = self.outbox.next(self.sent + 1) {
                if self.send(message).await.is_err() {
                    return SessionError::Closed;
                }
            }
            let due = evidence_due.min(Instant::now() + pause(*heartbeat.borrow()));
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(due) => {
                    evidence_due = Instant::now() + EVIDENCE_EVERY;
                    let evidence = Some(self.health.evidence.evidence(clock::now()));
                    let message = AgentMessage { message: Some(Up::Heartbeat(Heartbeat { evidence, generation: advanced.take() })) };
                    if self.send(message).await.is_err() {
                        return SessionError::Closed;
                    }
                }
                Ok(()) = self.generation.changed() => {
                    advanced = self.generation.borrow().filter(|held| held.number > held.recorded);
                    if advanced.is_some() {
                        evidence_due = Instant::now();
                    }
                }
                () = self.outbox.changed() => tokio::time::sleep(COALESCE).await,
                () = self.health.evidence.changed() => evidence_due = evidence_due.min(Instant::now() + EVIDENCE_DEBOUNCE),
            }
        }
    }

    async fn send(&mut self, message: AgentMessage) -> Result<(), mpsc::error::SendError<()>> {
        self.sent += 1;
        self.up.reserve().await?.send(message);
        Ok(())
    }
}
