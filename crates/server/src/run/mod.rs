//! Starts, supervises and stops the server's tasks.

mod handles;
mod routes;

use std::{
    io,
    net::SocketAddr,
    path::PathBuf,
    pin::{Pin, pin},
    sync::Arc,
    time::{Duration, Instant},
};

use skep_api::Cidr;
use skep_controllers::Settings;
use skep_grpc::seal_server::SealServer;
use skep_pki::{Keys, Wire};
use skep_store::{Member, Store, StoreConfig};
use tokio::{
    sync::oneshot,
    task::{JoinError, JoinSet},
};
use tokio_util::sync::CancellationToken;

use self::handles::Handles;
use crate::{
    ServerConfig, ServerError,
    agents::{ReportQueue, batch_reports, report_heartbeats},
    clock,
    failure::Failure,
    history::{self},
    identity::{self, ServerIdentity},
    join,
    listeners::{self, Listeners, Local},
    members::{follow_clocks, request_admission, stay_in_touch, watch_removal},
    membership::{Departure, Membership},
    metrics,
    network::{feed_network, service_ranges},
    peers::{Channels, PeerTransport},
    replica::Replica,
    seal::{self, SealService},
    sessions::{follow_policies, refresh_greeting, wake_sessions},
    shared_settings::SharedSettings,
    tasks::{Backups, Journal, bootstrap, upgrade},
    usage::share_usage,
};

/// How long calls in progress may continue at shutdown.
const DRAIN: Duration = Duration::from_secs(5);

/// Timeout for transferring the leadership at shutdown.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(1);

/// Timeout for recording a new address at the start.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(5);

/// The addresses of a started server.
#[derive(Clone, Debug)]
pub struct Ready {
    /// Its Unix socket.
    pub socket: PathBuf,
    /// Its loopback or TLS address, if it listens on one.
    pub address: Option<SocketAddr>,
    /// The cluster's id, which never changes.
    pub cluster_id: String,
}

/// A running server. Boxed, so that the large future is compiled once, in this crate.
pub type Running = Pin<Box<dyn Future<Output = Result<(), ServerError>> + Send>>;

type Parts = JoinSet<(&'static str, io::Result<()>)>;

/// Runs a server until `shutdown` is cancelled. Signals `ready` once the server is a member of its cluster and answers
/// calls.
///
/// # Errors
/// If the configuration is invalid, the data directory cannot be used, an address is in use, the cluster refuses or has
/// removed the server, or a task fails.
pub fn run(config: ServerConfig, ready: oneshot::Sender<Ready>, shutdown: CancellationToken) -> Running {
    Box::pin(serve(config, ready, shutdown))
}

async fn serve(
    config: ServerConfig,
    ready: oneshot::Sender<Ready>,
    shutdown: CancellationToken,
) -> Result<(), ServerError> {
    let started = Instant::now();
    let settings = settings(&config)?;
    let shared = SharedSettings::new(&settings, config.network.direct_routes);
    if let Some(cluster) = &config.cluster {
        identity::check_data(&cluster.home, &config.data_dir)?;
    }
    make_directories(&config)?;
    clock::resume(&config.data_dir);
    let mut local = Local::open(&config).await?;
    let Some(mut keys) = seal::unlocked(&config, &mut local, &shutdown).await? else {
        return Ok(());
    };
    if let Some(cluster) = &config.cluster {
        identity::check_twin(&cluster.home, &keys.sealer(), &config.wire).await?;
    }
    let listeners = Listeners::open(local, &config).await?;
    let home = tokio::select! {
        home = open_home(&config, &listeners, &keys, &shared) => home?.map(Arc::new),
        () = shutdown.cancelled() => return Ok(()),
    };
    let peers = home
        .as_ref()
        .map(|home| Arc::new(Channels::new(home.tls.clone(), config.wire.clone())));
    let vault = seal::vault(&keys);
    let store = store_config(&config, home.as_deref(), peers.as_ref()).vault(vault.clone());
    let store = Store::open(store).await?;
    seal::forget_old(&mut keys, &config.data_dir, &vault)?;
    let shutdown = shutdown.child_token();
    let advertised = home.as_ref().map(|home| home.member().address);
    let membership = Arc::new(Membership {
        replica: Arc::new(Replica {
            store: store.clone(),
            settings,
            shutdown: shutdown.clone(),
        }),
        identity: home.clone(),
        peers,
        tls: home.as_ref().map(|home| home.tls.clone()).unwrap_or_default(),
        addresses: listeners.addresses(&config, advertised.as_deref()),
        is_witness: config.is_witness,
        settings: shared,
        started,
        departure: Departure::default(),
    });
    let ended = async {
        let (handles, queue) = Handles::new(&config, membership, vault.clone())?;
        let server = Server {
            seal: SealService::new(
                &handles.membership,
                &handles.history,
                &vault,
                &config.data_dir,
                &keys,
            ),
            handles,
            config: &config,
            home: home.as_deref(),
        };
        server.serve(listeners, queue, ready).await
    };
    let ended = ended.await;
    shutdown.cancel();
    store.shutdown().await;
    if let (Err(ServerError::Left), Some(home)) = (&ended, &home) {
        let aside = home.leave()?;
        tracing::info!(directory = %aside.display(), "this server's data was set aside");
    }
    ended
}

fn settings(config: &ServerConfig) -> Result<Settings, ServerError> {
    if let Some(address) = config.listen {
        if !address.ip().is_loopback() {
            return Err(ServerError::Config(format!(
                "{address} is not a loopback address: without TLS, a server listens on 127.0.0.1 or [::1] only"
            )));
        }
        if config.token.is_empty() {
            let message = "a server that listens on TCP needs a token that its clients must carry";
            return Err(ServerError::Config(message.to_owned()));
        }
    }
    let cluster_cidr = Cidr::parse_ipv4(&config.pod_cidr)
        .map_err(|error| ServerError::Config(format!("pod CIDR: {error}")))?;
    let settings = Settings {
        cluster_cidr,
        services: service_ranges(&config.network, cluster_cidr)?,
        default_toleration: config.eviction,
        scoring: config.scoring,
        rebalancing: config.rebalancing,
        ..Settings::default()
    };
    if cluster_cidr.blocks(settings.node_cidr_prefix) == 0 {
        return Err(ServerError::Config(format!(
            "pod CIDR: `{}` is too small: each node takes a /{} of it; a /16 is enough for 256 nodes",
            config.pod_cidr, settings.node_cidr_prefix
        )));
    }
    Ok(settings)
}

fn make_directories(config: &ServerConfig) -> Result<(), ServerError> {
    let directory = |path: PathBuf| {
        std::fs::create_dir_all(&path).map_err(|source| ServerError::Directory {
            path: path.clone(),
            source,
        })
    };
    directory(config.data_dir.clone())?;
    if let Some(cluster) = &config.cluster {
        directory(cluster.home.clone())?;
    }
    match config.socket.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => directory(parent.to_owned()),
        _ => Ok(()),
    }
}

fn open_journal(config: &ServerConfig) -> Result<Arc<Journal>, ServerError> {
    let journal = Journal::open(&config.data_dir).map_err(|source| ServerError::Directory {
        path: config.data_dir.clone(),
        source,
    });
    journal.map(Arc::new)
}

async fn open_home(
    config: &ServerConfig,
    listeners: &Listeners,
    keys: &Keys,
    settings: &SharedSettings,
) -> Result<Option<ServerIdentity>, ServerError> {
    match (&config.cluster, listeners.address()) {
        (Some(cluster), Some(bound)) => {
            let sealer = keys.sealer();
            ServerIdentity::open(cluster, &config.data_dir, bound, &config.wire, sealer, settings)
                .await
                .map(Some)
        }
        _ => Ok(None),
    }
}

fn store_config(
    config: &ServerConfig,
    home: Option<&ServerIdentity>,
    peers: Option<&Arc<Channels>>,
) -> StoreConfig {
    let mut store = StoreConfig::new(&config.data_dir);
    store.heartbeat = config.heartbeat.unwrap_or(store.heartbeat);
    store.is_witness = config.is_witness;
    store.backups = config.backups;
    if let (Some(home), Some(peers)) = (home, peers) {
        store.member = home.member();
        store.start = home.start();
        store.transport = Some(Arc::new(PeerTransport::new(store.member.id, peers.clone())));
    }
    store
}

/// A server with its store and listeners open.
struct Server<'a> {
    handles: Handles,
    config: &'a ServerConfig,
    home: Option<&'a ServerIdentity>,
    seal: SealService,
}

impl Server<'_> {
    /// Runs the tasks until shutdown, or until one of them fails.
    async fn serve(
        &self,
        listeners: Listeners,
        queue: ReportQueue,
        ready: oneshot::Sender<Ready>,
    ) -> Result<(), ServerError> {
        self.found_cluster().await?;
        let Handles {
            replica, membership, ..
        } = &self.handles;
        let shutdown = &replica.shutdown;
        let address = listeners.address();
        let journal = Some(open_journal(self.config)?).filter(|_| self.config.controllers);
        let mut parts = self.parts(listeners, queue, journal).await;
        let mut settling = pin!(self.settle());
        let mut twin = pin!(self.twin());
        let mut ready = Some(ready);
        let ended = loop {
            tokio::select! {
                // At shutdown every task ends: that is not a failure.
                biased;
                () = shutdown.cancelled() => break Ok(()),
                () = membership.departure.departed() => break Err(ServerError::Left),
                living = &mut twin => break Err(self.twin_of(living)),
                why = replica.store.failed() => break Err(ServerError::Store(why)),
                Some(part) = parts.join_next() => break Err(unexpected(part)),
                settled = &mut settling, if ready.is_some() => {
                    if let Err(error) = settled {
                        break Err(error);
                    }
                    let where_to_find = Ready {
                        socket: self.config.socket.clone(),
                        address,
                        cluster_id: replica.store.cluster_id().to_owned(),
                    };
                    // The receiver may have been dropped.
                    drop(ready.take().map(|ready| ready.send(where_to_find)));
                }
            }
        };
        hand_over(membership).await;
        shutdown.cancel();
        let drained = async { while parts.join_next().await.is_some() {} };
        if tokio::time::timeout(DRAIN, drained).await.is_err() {
            tracing::warn!("calls in progress were cut off");
        }
        parts.shutdown().await;
        ended
    }

    /// Gives a new cluster its first objects and its CA, before any request is answered.
    async fn found_cluster(&self) -> Result<(), ServerError> {
        let Some(home) = self.home else {
            return prepare(&self.handles.membership).await;
        };
        if let Some(ca) = home.new_ca()? {
            prepare(&self.handles.membership).await?;
            join::found(&self.handles.replica, &ca)
                .await
                .map_err(bootstrap_failed)?;
            // A single server that is opened has a CA already. No agent may hear of the provisional one.
            join::adopt_ca(&self.handles.membership);
            home.forget_new_ca()?;
        }
        Ok(())
    }

    /// Waits until this server turns out to be a copy of one that runs elsewhere, and returns that one.
    async fn twin(&self) -> Member {
        let displaced = self.handles.replica.store.displaced();
        let Some(home) = self.home else {
            return displaced.await;
        };
        let living = tokio::select! {
            biased;
            living = displaced => living,
            living = home.late_twin(&self.config.wire) => living,
        };
        if let Err(error) = home.remember_twin(&living.address) {
            tracing::warn!(%error, "cannot record the address of the original server");
        }
        living
    }

    /// The error for a copy of a server that runs elsewhere.
    fn twin_of(&self, living: Member) -> ServerError {
        let home = self.config.cluster.as_ref().map(|cluster| cluster.home.clone());
        ServerError::Twin {
            id: living.id,
            name: living.name,
            address: living.address,
            home: home.unwrap_or_default(),
        }
    }

    async fn parts(&self, listeners: Listeners, queue: ReportQueue, journal: Option<Arc<Journal>>) -> Parts {
        let listening = listeners.address();
        let mut parts = self.listen(listeners).await;
        let Handles {
            replica,
            membership,
            sessions,
            ..
        } = &self.handles;
        parts.spawn(part(
            "own-certificate",
            join::renew_credentials(membership.clone()),
        ));
        if let (Some(_), Some(listening)) = (self.home, listening) {
            parts.spawn(part(
                "search",
                search(membership.clone(), self.config.clone(), listening),
            ));
            parts.spawn(part("agent-config", refresh_greeting(sessions.clone())));
            parts.spawn(part("heartbeats", report_heartbeats(self.handles.agents.clone())));
            parts.spawn(part("usage-sharing", share_usage(self.handles.usage.clone())));
            parts.spawn(part("removal-watch", watch_removal(membership.clone())));
        }
        parts.spawn(part("session-wakes", wake_sessions(sessions.clone())));
        parts.spawn(part("network-feed", feed_network(self.handles.network.clone())));
        if let (Some(home), Some(_)) = (self.home, &journal) {
            let runner = self.handles.monitor.runner.clone();
            let backups = Backups {
                images: self.handles.images.clone(),
                repositories: Default::default(),
                streams: self.handles.streams.clone(),
                server: Some(home.member().name),
            };
            parts.spawn(part("backups", backups.run(runner.clone())));
            parts.spawn(part(
                "pulls",
                self.handles.puller().run_as(runner, home.member().name),
            ));
        }
        parts.spawn(part("leader", self.handles.leader(self.config).run(journal)));
        parts.spawn(part("alert-policies", follow_policies(sessions.clone())));
        let monitor = &self.handles.monitor;
        parts.spawn(part(
            "telemetry",
            monitor.telemetry.clone().run(metrics::scraper(monitor.clone())),
        ));
        parts.spawn(part("history", history::record(self.handles.history.clone())));
        let directory = self.config.data_dir.clone();
        let wire = self.config.wire.clone();
        parts.spawn(part("clock", keep_time(membership.clone(), directory, wire)));
        if let Some(host) = self.config.host.clone() {
            parts.spawn(part("upgrade", upgrade::run(self.handles.upgrader.clone(), host)));
        }
        let replica = replica.clone();
        parts.spawn(part(
            "reports",
            async move { batch_reports(&replica, queue).await },
        ));
        parts
    }

    async fn listen(&self, sockets: Listeners) -> Parts {
        let mut parts = Parts::new();
        let handlers = Arc::new(self.handles.handlers());
        let services = routes::for_clients(&self.handles, self.config, &handlers.dashboard).await;
        let local = services.clone().add_service(SealServer::new(self.seal.clone()));
        parts.spawn(part(
            "unix-socket",
            listeners::serve_local(handlers.clone(), sockets.local, local),
        ));
        let services = routes::with_machines(&self.handles, services);
        let served = listeners::serve_network(handlers, sockets.network, services);
        parts.spawn(part("network-listeners", served));
        parts
    }

    /// Completes the start: the server joins its cluster, and records its address.
    async fn settle(&self) -> Result<(), ServerError> {
        let (Some(home), Some(peers)) = (self.home, &self.handles.membership.peers) else {
            return Ok(());
        };
        if !home.gates().is_empty() {
            let learner = self
                .config
                .cluster
                .as_ref()
                .is_some_and(|cluster| cluster.learner);
            let voter = request_admission(peers, home.gates(), &home.member(), learner).await;
            let voter = voter.map_err(ServerError::Join)?;
            self.handles.replica.store.joined().await;
            home.entered()?;
            tracing::info!(voter, "is a server of the cluster");
        }
        // A server that is alone records its new address at once, and configs that are written next should have it.
        let mut members = self.handles.replica.store.peers();
        let own = home.member();
        let recorded = members.wait_for(|members| members.len() > 1 || members.contains(&own));
        drop(tokio::time::timeout(ADDRESS_TIMEOUT, recorded).await);
        self.handles.sessions.greeting.refresh(&self.handles.membership);
        Ok(())
    }
}

async fn search(membership: Arc<Membership>, config: ServerConfig, listening: SocketAddr) {
    let search = stay_in_touch(&membership, &config.wire, listening, &config.hints);
    membership.replica.shutdown.run_until_cancelled(search).await;
}

async fn keep_time(membership: Arc<Membership>, directory: PathBuf, wire: Wire) {
    let both = async { tokio::join!(clock::keep_record(&directory), follow_clocks(&membership, &wire)) };
    membership.replica.shutdown.run_until_cancelled(both).await;
}

async fn prepare(membership: &Membership) -> Result<(), ServerError> {
    bootstrap(membership).await.map_err(bootstrap_failed)
}

fn bootstrap_failed(failure: Failure) -> ServerError {
    ServerError::Bootstrap(tonic::Status::from(failure).message().to_owned())
}

/// Transfers the leadership while the server can still communicate.
async fn hand_over(membership: &Membership) {
    let replica = &membership.replica;
    let alone = replica.store.peers().borrow().len() <= 1;
    if membership.peers.is_none() || alone || !replica.leads() {
        return;
    }
    match tokio::time::timeout(HANDOVER_TIMEOUT, replica.store.transfer_leader(None)).await {
        Ok(Ok(())) => tracing::info!("leadership transferred"),
        Ok(Err(error)) => tracing::info!("{error}"),
        Err(_) => tracing::info!("no server took over the leadership in time"),
    }
}

async fn part(name: &'static str, runs: impl Future<Output = ()>) -> (&'static str, io::Result<()>) {
    runs.await;
    (name, Ok(()))
}

fn unexpected(part: Result<(&'static str, io::Result<()>), JoinError>) -> ServerError {
    let (part, why) = match part {
        Ok((part, Ok(()))) => (part, "it returned".to_owned()),
        Ok((part, Err(error))) => (part, error.to_string()),
        Err(error) => ("unknown", error.to_string()),
    };
    ServerError::Part { part, why }
}
