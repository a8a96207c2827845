//! Connects the agent's tasks by their channels, and spawns them.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skep_agent_node::{NodeIdentity, checkpoint::Saved, clock, config::AgentConfig};
use skep_agent_runtime::Runtime;
use skep_agent_storage::{self as storage, replication};
use skep_net_kernel::Dataplane;
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
};

use super::parts::{Parts, handles};
use crate::{
    alerts,
    devices::{self, find_gpus, pinning},
    engine::{self, EngineState, EngineWatch},
    error::AgentError,
    eviction::Evictor,
    images::{exchange, gc, registry},
    local, log_shipping,
    membership::Membership,
    network::{self, Commands, NetworkManager, ingress, netd, sweep_connections},
    pods::{manager::Manager, probe::Prober},
    session::Session,
    status, upgrade, usage,
};

/// Timeout for the engine's first answer.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(2);

/// The running tasks; each ends with its name.
pub(super) type Tasks = JoinSet<&'static str>;

/// Builds the parts and starts the tasks.
pub(super) async fn start(
    tasks: &mut Tasks,
    config: AgentConfig,
    identity: NodeIdentity,
    (runtime, dataplane): (Arc<dyn Runtime>, Arc<dyn Dataplane>),
    membership: Option<Arc<Membership>>,
    saved: Saved,
) -> Result<Parts, AgentError> {
    let endpoint = usage::listen(config.metrics_listen).await?;
    let (prober, probes) = Prober::new();
    let (parts, commands) = Parts::new(
        config,
        identity,
        runtime,
        dataplane,
        membership.as_deref(),
        prober,
    )
    .await?;
    if saved.has_pods() || engine::has_pods(&parts.volumes) {
        parts.identity.stay_in_cluster();
    }
    let engine_watch = parts.engine_watch();
    let device_watch = parts.device_watch();
    let first = initial_engine_state(&engine_watch).await;
    if let Some(info) = &first.info {
        find_gpus(&device_watch, info).await;
    }
    let (engine_state, engine) = watch::channel(first.clone());
    let mut evictor = Evictor::new(parts.eviction(), engine.clone());
    // So that the first report of the node is correct.
    evictor.observe();
    let reporter = parts.reporter();
    let (hello, node) = watch::channel(status::hello(&reporter, &first));
    parts.checkpoint.begin(&saved);
    let (images_in_use, in_use) = watch::channel(BTreeSet::new());
    let (assign, assignments) = mpsc::channel(16);
    let (publish, updates) = mpsc::channel(256);
    let (evict, evictions) = mpsc::channel(1);
    let (reclaim, reclaims) = mpsc::channel(1);
    let session = Session::new(parts.session(), membership.clone(), assign, node)?;
    let manager = Manager::new(parts.pod_manager(), saved, images_in_use);

    let Parts {
        config,
        machine,
        link,
        exchange,
        ..
    } = &parts;
    spawn(tasks, "prober", probes);
    let attached = exchange::attach(config, machine, link, exchange, membership.as_deref());
    spawn(tasks, "image exchange", attached);
    if config.connects_pods() {
        parts.spawn_network(tasks, commands, membership.as_deref());
    }
    spawn(tasks, "session", session.run());
    spawn(tasks, "manager", manager.run(assignments, updates, evictions));
    spawn(tasks, "engine watch", follow(engine_watch, publish, engine_state));
    if let Some(host) = config.host.clone() {
        let handles = handles!(parts => upgrade::Handles {
            config, health, link, exchange, ingress;
            tunnel: parts.tunnel(),
        });
        spawn(tasks, "upgrade", upgrade::run(handles, host, hello.subscribe()));
    }
    spawn(
        tasks,
        "node report",
        status::report(reporter, engine.clone(), hello),
    );
    spawn(
        tasks,
        "device watch",
        devices::watch(device_watch, engine.clone()),
    );
    parts.spawn_storage(tasks);
    parts.spawn_devices(tasks);
    let handles = handles!(parts => gc::Handles { config, health, runtime, images, exchange, devices });
    spawn(
        tasks,
        "image collector",
        gc::collect(handles, engine, in_use, reclaims),
    );
    if let Some(address) = config.registry_listen {
        let served = registry::serve(parts.images.clone(), exchange.clone(), address);
        spawn(tasks, "registry", served);
    }
    spawn(tasks, "eviction", evictor.run(reclaim, evict));
    parts.spawn_observers(tasks, endpoint);
    parts.spawn_local(tasks);
    if let Some(membership) = membership {
        parts.spawn_membership(tasks, membership);
    }
    Ok(parts)
}

impl Parts {
    fn spawn_network(&self, tasks: &mut Tasks, commands: Commands, membership: Option<&Membership>) {
        let handles = handles!(self => network::Handles {
            config, identity, machine, health, addresses, events, outbox, link, checkpoint, network, ingress;
            leftovers: self.leftovers(),
            silent: Default::default(),
        });
        spawn(tasks, "node probes", network::probe_nodes(handles.clone()));
        spawn(tasks, "network", NetworkManager::new(handles, commands).run());
        spawn(tasks, "connection sweep", sweep_connections(self.network.clone()));
        if let Some(config) = self.config.ingress.clone() {
            let handles =
                handles!(self => ingress::Handles { config, health, events, outbox, network, ingress });
            spawn(tasks, "ingress", ingress::supervise(handles, config));
        }
        let handles = handles!(self => netd::Handles {
            config, machine, health, addresses, events, outbox, link, checkpoint, network
        });
        let tls = membership.map(|membership| membership.tls().clone());
        spawn(
            tasks,
            "mesh certificates",
            netd::renew_certificates(handles.clone()),
        );
        spawn(tasks, "netd", netd::supervise(handles, tls.unwrap_or_default()));
    }

    fn spawn_devices(&self, tasks: &mut Tasks) {
        let pinned = pinning::run(self.identity.clone(), self.runtime.clone(), self.devices.clone());
        spawn(tasks, "cpu keeper", pinned);
        spawn(tasks, "device plug-ins", self.plugins.clone().run());
        spawn(tasks, "hotplug", self.hotplug.clone().run());
    }

    fn spawn_storage(&self, tasks: &mut Tasks) {
        spawn(tasks, "storage", storage::reconcile(self.storage.clone()));
        spawn(tasks, "disks", storage::watch_disks(self.storage.clone()));
        let plugins = self.plugins.clone();
        let serve: storage::csi::ServeDevicePlugin =
            Arc::new(move |registrar, info| Box::pin(plugins.clone().serve_discovered(registrar, info)));
        spawn(tasks, "csi", storage::csi::supervise(self.storage.clone(), serve));
        let handles = handles!(self => replication::Handles { storage, addresses, health, link });
        spawn(tasks, "replication", replication::supervise(handles));
    }

    /// The local API, and the shutdowns that it requests.
    fn spawn_local(&self, tasks: &mut Tasks) {
        spawn(tasks, "local door", local::serve(self.local()));
        spawn(
            tasks,
            "shutdown",
            self.shutdown.clone().run(self.shutdown_sequence()),
        );
    }

    /// Usage, alerts and logs.
    fn spawn_observers(&self, tasks: &mut Tasks, endpoint: Option<tokio::net::TcpListener>) {
        spawn(tasks, "usage", usage::measure(self.usage(), endpoint));
        spawn(tasks, "alerts", alerts::watch(self.alert_monitor()));
        let handles =
            handles!(self => log_shipping::Handles { config, identity, link, roster, runtime, log_settings });
        spawn(tasks, "log shipping", log_shipping::run(handles));
    }

    fn spawn_membership(&self, tasks: &mut Tasks, membership: Arc<Membership>) {
        let follower = membership.clone();
        let outbox = self.outbox.clone();
        spawn(tasks, "cluster clock", async move {
            follower.follow_clock(&outbox).await;
        });
        spawn(
            tasks,
            "certificate renewal",
            async move { membership.keep().await },
        );
    }
}

fn spawn(tasks: &mut Tasks, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
    tasks.spawn(async move {
        task.await;
        name
    });
}

/// Follows the engine once the cluster's id, and with it the labels of this node's containers, is known.
async fn follow(
    engine: Arc<EngineWatch>,
    updates: mpsc::Sender<engine::EngineUpdate>,
    state: watch::Sender<EngineState>,
) {
    engine.identity.cluster_known().await;
    engine::follow(engine, updates, state).await;
}

/// Whether the engine answers, before anything else is known.
async fn initial_engine_state(engine: &EngineWatch) -> EngineState {
    match tokio::time::timeout(ENGINE_TIMEOUT, engine::find(engine)).await {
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
