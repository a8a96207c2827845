//! Starts a server: checks its configuration, opens its listeners and its store, and runs its tasks.

mod copy;
mod handles;
mod probes;
mod routes;
mod server;

use std::{path::PathBuf, pin::Pin, sync::Arc, time::Instant};

use skep_api::Cidr;
use skep_controllers::Settings;
use skep_deploy_fleet::copy::OpenedCopy;
use skep_pki::Keys;
use skep_store::{Store, StoreConfig};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

pub use self::{copy::run_copy, server::Ready};
use self::{handles::Handles, server::Server};
use crate::{
    ServerConfig, ServerError, clock,
    identity::{self, ServerIdentity},
    listeners::{Listeners, Local},
    membership::{Departure, Membership},
    network::service_ranges,
    peers::{Channels, PeerTransport},
    replica::Replica,
    seal::{self, SealService},
    shared_settings::SharedSettings,
};

/// A running server. Boxed, so that the large future is compiled once, in this crate.
pub type Running = Pin<Box<dyn Future<Output = Result<(), ServerError>> + Send>>;

/// Runs a server until `shutdown` is cancelled. Signals `ready` once the server is a member of its cluster and answers
/// calls.
///
/// # Errors
/// If the configuration is invalid, the data directory cannot be used, an address is in use, the cluster refuses or has
/// removed the server, or a task fails.
pub fn run(config: ServerConfig, ready: oneshot::Sender<Ready>, shutdown: CancellationToken) -> Running {
    Box::pin(serve(config, None, ready, shutdown))
}

async fn serve(
    config: ServerConfig,
    mut copy: Option<OpenedCopy>,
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
    if let Some(copy) = &mut copy {
        skep_store::seed(&store, &std::mem::take(&mut copy.contents.state))?;
    }
    let store = Store::open(store).await?;
    seal::forget_old(&mut keys, &config.data_dir, &vault)?;
    let shutdown = shutdown.child_token();
    let advertised = home.as_ref().map(|home| home.member().address);
    let membership = Arc::new(Membership {
        replica: Arc::new(Replica {
            store: store.clone(),
            settings,
            shutdown: shutdown.clone(),
            evidence: skep_observe_evidence::Ledger::default(),
            clock: std::sync::Mutex::default(),
            copy,
        }),
        identity: home.clone(),
        peers,
        tls: home.as_ref().map_or_default(|home| home.tls.clone()),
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
