//! Starts, supervises and stops the agent's tasks; a task that ends unexpectedly ends the agent.

use std::{collections::BTreeSet, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use skep_dataplane::{Dataplane, gate};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

use crate::{
    AgentConfig, AgentError, PodNetwork, alerts, balancer,
    blocking::{blocking, joined},
    checkpoint::{self, Disk, Saved},
    clock, cpus,
    devices::{self, CpuPolicy, Devices, find_gpus},
    engine::{self, EngineState},
    eviction::Evictor,
    gc,
    home::Home,
    ingress, local,
    lock::Lock,
    manager::Manager,
    membership::Membership,
    network::{Keeper, Network, sweep_connections},
    node::{self, Machine},
    probe::Prober,
    runtime::Runtime,
    session::Session,
    shared::{Bridge, Shared},
    storage, usage,
};

/// Timeout for the engine's first answer.
const FIRST_LOOK: Duration = Duration::from_secs(2);

/// Timeout for the tasks to end; containers do not depend on it.
const END_WITHIN: Duration = Duration::from_secs(5);

/// Timeout for the final cleanup.
const LAST_WORDS: Duration = Duration::from_secs(5);

/// Runs an agent on an engine until `shutdown` is cancelled.
pub(crate) async fn run(
    config: AgentConfig,
    runtime: Arc<dyn Runtime>,
    dataplane: Arc<dyn Dataplane>,
    shutdown: CancellationToken,
) -> Result<(), AgentError> {
    let _lock = Lock::take(&config.data_dir)?;
    storage::clear_mounts(&config.data_dir);
    let membership = Membership::open(&config)?;
    if let Some(membership) = &membership {
        tokio::select! {
            joined = membership.join() => joined?,
            () = shutdown.cancelled() => return Ok(()),
        }
    }
    let place = checkpoint::Place::new(&config.data_dir, &config.checkpoint_check);
    let (disk, saved) = open_checkpoint(place.clone()).await;
    let home =
        Home::open(&config.data_dir, &config.node_name, &saved).map_err(|source| AgentError::DataDir {
            path: config.data_dir.clone(),
            source,
        })?;
    let stop_writing = CancellationToken::new();
    let mut parts = JoinSet::new();
    let outside = (runtime, dataplane);
    let shared = start(&mut parts, config, home, outside, membership, saved).await?;
    let writer = tokio::spawn(checkpoint::write(
        Arc::clone(&shared.checkpoint),
        disk,
        place,
        stop_writing.clone(),
    ));
    let ended = tokio::select! {
        () = shutdown.cancelled() => Ok(()),
        Some(ended) = parts.join_next() => Err(ended),
    };
    parts.abort_all();
    stop_writing.cancel();
    let ends = async {
        // The last statuses are written before another agent can use the folder.
        drop(writer.await);
        while parts.join_next().await.is_some() {}
        storage::resume_paused(&shared).await;
    };
    if tokio::time::timeout(END_WITHIN, ends).await.is_err() {
        tracing::warn!("the agent's parts take long to end");
    }
    match ended {
        Ok(()) => {
            remove_unused_network(&shared).await;
            Ok(())
        }
        Err(ended) => joined(ended).map_or(Ok(()), |part| Err(AgentError::PartEnded(part))),
    }
}

/// Starts the tasks.
async fn start(
    parts: &mut JoinSet<&'static str>,
    config: AgentConfig,
    home: Home,
    (runtime, dataplane): (Arc<dyn Runtime>, Arc<dyn Dataplane>),
    membership: Option<Arc<Membership>>,
    saved: Saved,
) -> Result<Arc<Shared>, AgentError> {
    let endpoint = usage::listen(config.metrics_listen).await?;
    let (prober, probes) = Prober::new();
    let machine = (
        machine(&config, membership.as_deref()),
        install_gate(&config).await?,
    );
    let (network, orders) = Network::new(&config, dataplane);
    let devices = Devices::new(
        &config.devices,
        config.gpus.clone(),
        CpuPolicy::of(&config).map_err(AgentError::Config)?,
    );
    let shared = Shared::new(config, home, runtime, machine, prober, devices, network);
    let shared = Arc::new(shared);
    if saved.has_pods() || shared.has_pods() {
        shared.stay_in_cluster();
    }
    let first = first_look(&shared).await;
    if let Some(info) = &first.info {
        find_gpus(&shared, info).await;
    }
    let (engine_state, engine) = watch::channel(first.clone());
    let mut evictor = Evictor::new(Arc::clone(&shared), engine.clone());
    // So that the first report of the node is correct.
    evictor.look();
    let (hello, node) = watch::channel(node::hello(&shared, &first));
    shared.checkpoint.begin(&saved);
    let (images_in_use, in_use) = watch::channel(BTreeSet::new());
    let (assign, assignments) = mpsc::channel(16);
    let (news, engine_news) = mpsc::channel(256);
    let (evict, evictions) = mpsc::channel(1);
    let (reclaim, reclaims) = mpsc::channel(1);
    let session = Session::new(Arc::clone(&shared), membership.clone(), assign, node)?;
    let manager = Manager::new(Arc::clone(&shared), saved, images_in_use);

    parts.spawn(named("prober", probes));
    parts.spawn(named(
        "image exchange",
        crate::exchange::attach(&shared, membership.as_deref()),
    ));
    if shared.connects_pods() {
        parts.spawn(named("network", Keeper::new(Arc::clone(&shared), orders).run()));
        parts.spawn(named("connection sweep", sweep_connections(Arc::clone(&shared))));
        if let Some(config) = shared.config.ingress.clone() {
            parts.spawn(named("ingress", ingress::keep(Arc::clone(&shared), config)));
        }
        let balancer = balancer::run(Arc::clone(&shared), membership.clone());
        parts.spawn(named("load balancer", balancer));
        parts.spawn(named("mesh", crate::mesh::run(Arc::clone(&shared))));
    }
    parts.spawn(named("session", session.run()));
    parts.spawn(named("manager", manager.run(assignments, engine_news, evictions)));
    let followed = follow(Arc::clone(&shared), news, engine_state);
    parts.spawn(named("engine watch", followed));
    if let Some(host) = shared.config.host.clone() {
        parts.spawn(named(
            "upgrade",
            crate::upgrade::run(Arc::clone(&shared), host, hello.subscribe()),
        ));
    }
    let told = node::report(Arc::clone(&shared), engine.clone(), hello);
    parts.spawn(named("node report", told));
    parts.spawn(named(
        "device watch",
        devices::watch(Arc::clone(&shared), engine.clone()),
    ));
    parts.spawn(named("storage", storage::keep(Arc::clone(&shared))));
    parts.spawn(named("cpu keeper", cpus::keep(Arc::clone(&shared))));
    let collected = gc::collect(Arc::clone(&shared), engine, in_use, reclaims);
    parts.spawn(named("image collector", collected));
    if let Some(address) = shared.config.registry_listen {
        parts.spawn(named(
            "registry",
            crate::registry::serve(Arc::clone(&shared), address),
        ));
    }
    parts.spawn(named("eviction", evictor.run(reclaim, evict)));
    parts.spawn(named("usage", usage::measure(Arc::clone(&shared), endpoint)));
    parts.spawn(named("alerts", alerts::watch(Arc::clone(&shared))));
    parts.spawn(named("local door", local::serve(Arc::clone(&shared))));
    if let Some(membership) = membership {
        let (follower, node) = (Arc::clone(&membership), Arc::clone(&shared));
        parts.spawn(named("cluster clock", async move {
            follower.follow_clock(&node).await;
        }));
        parts.spawn(named(
            "certificate renewal",
            async move { membership.keep().await },
        ));
    }
    Ok(shared)
}

/// Opens the checkpoint and reads its content. If it cannot be opened now, the agent runs without it and retries.
async fn open_checkpoint(place: checkpoint::Place) -> (Option<Disk>, Saved) {
    match blocking(move || Disk::open_once_closed(&place)).await {
        Ok((disk, saved)) => (Some(disk), saved),
        Err(error) => {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(error, "there is no checkpoint to start from");
            (None, Saved::default())
        }
    }
}

async fn named(name: &'static str, part: impl Future<Output = ()> + Send) -> &'static str {
    part.await;
    name
}

/// Follows the engine once the cluster's id, and with it the labels of this node's containers, is known.
async fn follow(
    shared: Arc<Shared>,
    news: mpsc::Sender<engine::EngineNews>,
    state: watch::Sender<EngineState>,
) {
    shared.cluster_known().await;
    engine::follow(shared, news, state).await;
}

/// Leaves nothing behind where no pod is left. With pods, their network stays for them.
async fn remove_unused_network(shared: &Shared) {
    let is_there = match shared.bridge() {
        Bridge::Untried | Bridge::Failed(_) => false,
        Bridge::Ready => shared.borrowed_network().is_none(),
        // The proxy for Ingresses goes on, and reaches the pods of other nodes.
        Bridge::Replaced | Bridge::ReplacementFailed(_) => shared.ingress.standing().is_none(),
    };
    if !is_there {
        return;
    }
    let remove = async {
        let containers = engine::containers(shared)
            .await
            .map_err(|error| error.to_string())?;
        if !containers.is_empty() {
            return Ok(());
        }
        if shared.connects_pods() {
            return shared.network.tear_down(&shared.owner()).await;
        }
        let removed = shared.runtime.remove_network(&shared.bridge_name()).await;
        removed.map_err(|error| error.to_string())
    };
    if let Ok(Err(error)) = tokio::time::timeout(LAST_WORDS, remove).await {
        tracing::warn!(error, "cannot remove the pods' network, which no pod uses");
    }
}

/// Whether the engine answers, before anything else is known.
async fn first_look(shared: &Shared) -> EngineState {
    match tokio::time::timeout(FIRST_LOOK, engine::find(shared)).await {
        Ok(Ok(info)) => EngineState {
            info: Some(info),
            away: None,
        },
        Ok(Err(error)) => EngineState {
            info: None,
            away: Some((clock::now(), error.to_string())),
        },
        Err(_) => EngineState {
            info: None,
            away: Some((clock::now(), "it is slow to answer".to_owned())),
        },
    }
}

fn machine(config: &AgentConfig, membership: Option<&Membership>) -> Machine {
    let server = membership.and_then(|membership| membership.servers().current());
    let server = server.and_then(|server| server.parse::<SocketAddr>().ok());
    Machine::new(config, server.map(|server| server.ip()))
}

async fn install_gate(config: &AgentConfig) -> Result<PathBuf, AgentError> {
    let folder = config.data_dir.clone();
    let gate = match config.pod_network {
        PodNetwork::Engine => Ok(PathBuf::new()),
        PodNetwork::Own => blocking(move || gate::install(&folder)).await,
    };
    gate.map_err(|source| AgentError::DataDir {
        path: config.data_dir.clone(),
        source,
    })
}
