//! [`Server`]: spawns the tasks of an opened server, supervises them, and drains them at shutdown.

use std::{io, net::SocketAddr, path::PathBuf, pin::pin, sync::Arc, time::Duration};

use skep_grpc::seal_server::SealServer;
use skep_pki::Wire;
use skep_store::Member;
use tokio::{
    sync::oneshot,
    task::{JoinError, JoinSet},
};

use super::{handles::Handles, routes};
use crate::{
    ServerConfig, ServerError,
    agent_registry::{ReportQueue, batch_reports, report_heartbeats},
    agent_sessions::{follow_policies, refresh_greeting, wake_sessions},
    clock,
    failure::Failure,
    history,
    identity::ServerIdentity,
    join,
    listeners::{self, Listeners},
    members::{discover_peers, follow_clocks, request_admission, watch_removal},
    membership::Membership,
    metrics,
    network::feed_network,
    seal::SealService,
    tasks::{Backups, Journal, bootstrap, upgrade},
    usage::share_usage,
    verdict,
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
    /// The CAs of its certificate, in PEM.
    pub ca: String,
}

type Parts = JoinSet<(&'static str, io::Result<()>)>;

/// A server with its store and listeners open.
pub(super) struct Server<'a> {
    pub handles: Handles,
    pub config: &'a ServerConfig,
    pub home: Option<&'a ServerIdentity>,
    pub seal: SealService,
}

impl Server<'_> {
    /// Runs the tasks until shutdown, or until one of them fails.
    pub(super) async fn serve(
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
        let journal = self.config.controllers.then_some(open_journal(self.config)?);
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
                original = &mut twin => break Err(self.twin_of(original)),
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
                        ca: join::ca_bundle(replica).unwrap_or_default(),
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
        if self.handles.replica.copy.is_some() {
            return join::found_single(&self.handles.membership)
                .await
                .map_err(bootstrap_failed);
        }
        let Some(home) = self.home else {
            return prepare(&self.handles.membership).await;
        };
        if let Some(ca) = home.new_ca()? {
            prepare(&self.handles.membership).await?;
            join::found(&self.handles.replica, &ca)
                .await
                .map_err(bootstrap_failed)?;
            // A single server that is opened has a CA already. No agent may receive the provisional one.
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
        let original = tokio::select! {
            biased;
            original = displaced => original,
            original = home.late_twin(&self.config.wire) => original,
        };
        if let Err(error) = home.remember_twin(&original.address) {
            tracing::warn!(%error, "cannot record the address of the original server");
        }
        original
    }

    /// The error for a copy of a server that runs elsewhere.
    fn twin_of(&self, original: Member) -> ServerError {
        let home = self.config.cluster.as_ref().map(|cluster| cluster.home.clone());
        ServerError::Twin {
            id: original.id,
            name: original.name,
            address: original.address,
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
        // The objects of a copy are another party's, and must not make this machine act.
        if replica.copy.is_some() {
            return parts;
        }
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
                writer: self.handles.writer.clone(),
                images: self.handles.images.clone(),
                repositories: Default::default(),
                watches: Default::default(),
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
        parts.spawn(part(
            "evidence",
            verdict::testify(
                monitor.judge.clone(),
                self.config.data_dir.clone(),
                self.config.wire.clone(),
            ),
        ));
        parts.spawn(part("notifications", verdict::notify(monitor.judge.clone())));
        let channels = self.config.access.dashboard.channels.clone();
        parts.spawn(part(
            "channels",
            verdict::watch_channels(monitor.judge.clone(), channels),
        ));
        parts.spawn(part("history", history::record(self.handles.history.clone())));
        let directory = self.config.data_dir.clone();
        let wire = self.config.wire.clone();
        parts.spawn(part("clock", keep_time(membership.clone(), directory, wire)));
        if let Some(host) = self.config.host.clone() {
            parts.spawn(part("probes", super::probes::offer(&self.handles, &host)));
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
        let services = routes::for_clients(&self.handles, self.config, &handlers.dashboard);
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
        if !home.join_addresses().is_empty() {
            let learner = self
                .config
                .cluster
                .as_ref()
                .is_some_and(|cluster| cluster.learner);
            let voter = request_admission(peers, home.join_addresses(), &home.member(), learner).await;
            let voter = voter.map_err(ServerError::Join)?;
            self.handles.replica.store.joined().await;
            home.entered()?;
            tracing::info!(voter, "joined the cluster as a server");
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

fn open_journal(config: &ServerConfig) -> Result<Arc<Journal>, ServerError> {
    let journal = Journal::open(&config.data_dir).map_err(|source| ServerError::Directory {
        path: config.data_dir.clone(),
        source,
    });
    journal.map(Arc::new)
}

async fn search(membership: Arc<Membership>, config: ServerConfig, listening: SocketAddr) {
    let search = discover_peers(&membership, &config.wire, listening, &config.hints);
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
