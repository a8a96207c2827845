//! Builds the parts of the agent, and selects for each task the handles that it uses.

use std::{
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, atomic::AtomicUsize},
};

use skep_agent_node::{
    Events, Inventory, Link, Machine, NodeHealth, NodeIdentity, Objects, Outbox, PodAddresses, Roster,
    checkpoint::Checkpoint,
    clock,
    config::{AgentConfig, PodNetwork},
    volumes::Volumes,
};
use skep_agent_runtime::{Runtime, blocking::blocking};
use skep_agent_storage::{Storage, csi::Csi};
use skep_net_kernel::{Dataplane, gate};
use tokio::sync::Semaphore;

use crate::{
    alerts::{AlertMonitor, Alerts},
    devices::{CpuPolicy, DeviceWatch, Devices, Hotplug, Plugins},
    engine::{EngineWatch, crun::Crun, leftovers::Leftovers, shims::Shims},
    error::AgentError,
    eviction,
    images::Images,
    local,
    log_shipping::LogSettings,
    membership::Membership,
    network::{Commands, Network, ingress::Ingress},
    pods::{
        manager,
        probe::Prober,
        worker::{Accounts, Connector, Executor, Suspender, WorkerHandles},
    },
    session,
    shutdown::{self, Shutdown},
    status::{self, MachineMonitor},
    streams::Streams,
    usage,
};

/// `handles!(parts => Type { a, b; c: value })` is an `Arc<Type>` with clones of `parts.a` and `parts.b`, and `c` as given.
macro_rules! handles {
    ($parts:ident => $($name:ident)::+ { $($handle:ident),+ $(; $($field:ident: $value:expr),+ $(,)?)? }) => {
        Arc::new($($name)::+ { $($handle: $parts.$handle.clone(),)+ $($($field: $value),+)? })
    };
}
pub(super) use handles;

/// The parts that several tasks use. They outlive all tasks, so no task sees one of their channels close.
pub(super) struct Parts {
    pub(super) config: Arc<AgentConfig>,
    pub(super) identity: Arc<NodeIdentity>,
    pub(super) health: Arc<NodeHealth>,
    pub(super) machine: Arc<Machine>,
    pub(super) addresses: Arc<PodAddresses>,
    pub(super) events: Arc<Events>,
    pub(super) outbox: Arc<Outbox>,
    pub(super) link: Arc<Link>,
    pub(super) roster: Arc<Roster>,
    pub(super) objects: Arc<Objects>,
    pub(super) checkpoint: Arc<Checkpoint>,
    pub(super) runtime: Arc<dyn Runtime>,
    pub(super) inventory: Arc<Inventory>,
    pub(super) volumes: Volumes,
    pub(super) storage: Arc<Storage>,
    pub(super) images: Arc<Images>,
    pub(super) exchange: skep_image_transfer::Node,
    pub(super) devices: Arc<Devices>,
    pub(super) plugins: Arc<Plugins>,
    pub(super) hotplug: Arc<Hotplug>,
    pub(super) network: Arc<Network>,
    pub(super) ingress: Arc<Ingress>,
    pub(super) prober: Arc<Prober>,
    pub(super) alerts: Arc<Alerts>,
    pub(super) log_settings: LogSettings,
    pub(super) shutdown: Arc<Shutdown>,
    suspender: Arc<Suspender>,
    shims: Arc<Shims>,
    crun: Arc<Crun>,
    gate: PathBuf,
}

impl Parts {
    /// The parts, and the queue of the network manager's commands.
    pub(super) async fn new(
        config: AgentConfig,
        identity: NodeIdentity,
        runtime: Arc<dyn Runtime>,
        dataplane: Arc<dyn Dataplane>,
        membership: Option<&Membership>,
        prober: Prober,
    ) -> Result<(Self, Commands), AgentError> {
        let config = Arc::new(config);
        let identity = Arc::new(identity);
        let machine = Arc::new(machine(&config, membership));
        let gate = install_gate(&config).await?;
        let (network, commands) = Network::new(&config, dataplane);
        let cpu_policy = CpuPolicy::of(&config).map_err(AgentError::Config)?;
        let devices = Arc::new(Devices::new(&config.devices, config.gpus.clone(), cpu_policy));
        let store = skep_image_registry::Store::new(config.data_dir.join("images"));
        let exchange = skep_image_transfer::Node::new(&config.node_name, store);
        let images = Images::new(runtime.clone(), &config.data_dir).with_exchange(exchange.clone());
        let health = Arc::<NodeHealth>::default();
        let outbox = Arc::<Outbox>::default();
        let roster = Arc::<Roster>::default();
        let objects = Arc::<Objects>::default();
        let events = Arc::new(Events::new(&config.node_name, outbox.clone()));
        let volumes = Volumes::new(&config.data_dir);
        let addresses = PodAddresses::new(config.clone(), identity.clone(), machine.clone(), health.clone());
        let link = Arc::new(Link::new(clock::now()));
        let csi = Csi::load(&config.data_dir, health.clone(), link.clone());
        let storage = Storage::new(
            config.clone(),
            events.clone(),
            outbox.clone(),
            roster.clone(),
            objects.clone(),
            runtime.clone(),
            csi,
        );
        let parts = Self {
            addresses: Arc::new(addresses),
            link,
            checkpoint: Arc::default(),
            inventory: Arc::default(),
            storage: Arc::new(storage),
            images: Arc::new(images),
            plugins: Arc::new(Plugins::load(
                config.clone(),
                health.clone(),
                events.clone(),
                roster.clone(),
                devices.clone(),
            )),
            hotplug: Arc::new(Hotplug::new(
                config.clone(),
                health.clone(),
                events.clone(),
                objects.clone(),
                devices.clone(),
            )),
            devices,
            network: Arc::new(network),
            ingress: Arc::new(Ingress::new(&config)),
            prober: Arc::new(prober),
            alerts: Arc::default(),
            log_settings: LogSettings::default(),
            shutdown: Arc::default(),
            suspender: Arc::default(),
            shims: Arc::default(),
            crun: Arc::new(Crun::new(
                config.clone(),
                identity.clone(),
                health.clone(),
                runtime.clone(),
            )),
            config,
            identity,
            health,
            machine,
            events,
            outbox,
            roster,
            objects,
            runtime,
            volumes,
            exchange,
            gate,
        };
        Ok((parts, commands))
    }

    pub(super) fn leftovers(&self) -> Arc<Leftovers> {
        handles!(self => Leftovers { config, identity, addresses, events, runtime })
    }

    fn streams(&self) -> Arc<Streams> {
        handles!(self => Streams { identity, runtime })
    }

    fn machine_monitor(&self) -> Arc<MachineMonitor> {
        handles!(self => MachineMonitor { config, health, machine, addresses, events, network })
    }

    pub(super) fn alert_monitor(&self) -> Arc<AlertMonitor> {
        handles!(self => AlertMonitor {
            config, identity, addresses, outbox, roster, runtime, inventory, alerts
        })
    }

    pub(super) fn engine_watch(&self) -> Arc<EngineWatch> {
        handles!(self => EngineWatch {
            config, identity, health, events, outbox, roster, runtime, inventory, shims, crun, volumes;
            leftovers: self.leftovers(),
        })
    }

    pub(super) fn device_watch(&self) -> Arc<DeviceWatch> {
        handles!(self => DeviceWatch {
            config, health, events, devices, plugins;
            useless_gpus: AtomicUsize::new(0),
        })
    }

    pub(super) fn eviction(&self) -> Arc<eviction::Handles> {
        handles!(self => eviction::Handles {
            config, identity, health, events, roster, runtime, volumes, devices
        })
    }

    pub(super) fn reporter(&self) -> Arc<status::Handles> {
        handles!(self => status::Handles {
            config, health, machine, addresses, outbox, roster, runtime, crun, images, devices, ingress,
            storage;
            machine_monitor: self.machine_monitor(),
        })
    }

    pub(super) fn usage(&self) -> Arc<usage::Handles> {
        handles!(self => usage::Handles {
            config, machine, outbox, link, roster, objects, runtime, inventory, volumes, storage, devices,
            network, health
        })
    }

    pub(super) fn local(&self) -> Arc<local::Handles> {
        handles!(self => local::Handles {
            config, identity, health, outbox, link, roster, shutdown;
            alert_monitor: self.alert_monitor(),
            streams: self.streams(),
        })
    }

    pub(super) fn shutdown_sequence(&self) -> Arc<shutdown::Sequence> {
        handles!(self => shutdown::Sequence {
            config, identity, health, addresses, events, link, roster, checkpoint, runtime, storage, network,
            suspender
        })
    }

    pub(super) fn session(&self) -> Arc<session::Handles> {
        handles!(self => session::Handles {
            config, identity, health, machine, outbox, link, checkpoint, network, alerts, log_settings;
            machine_monitor: self.machine_monitor(),
            tunnel: self.tunnel(),
        })
    }

    pub(super) fn tunnel(&self) -> Arc<session::TunnelHandles> {
        handles!(self => session::TunnelHandles {
            config, machine, addresses, roster, runtime, storage, images, exchange, network;
            streams: self.streams(),
        })
    }

    pub(super) fn pod_manager(&self) -> Arc<manager::Handles> {
        handles!(self => manager::Handles {
            config, identity, health, machine, addresses, events, outbox, link, roster, objects, checkpoint,
            volumes, storage, devices, hotplug, network;
            leftovers: self.leftovers(),
            worker: self.worker(),
        })
    }

    fn worker(&self) -> Arc<WorkerHandles> {
        handles!(self => WorkerHandles {
            config, health, addresses, events, outbox, link, checkpoint, runtime, volumes, devices, network,
            hotplug, prober, suspender;
            connector: self.connector(),
            executor: self.executor(),
        })
    }

    fn executor(&self) -> Arc<Executor> {
        handles!(self => Executor {
            config, identity, machine, addresses, events, link, objects, runtime, volumes, storage, images,
            exchange, devices, plugins, hotplug, network, health, shims, crun;
            accounts: Accounts::default(),
            connector: self.connector(),
            starts: Semaphore::new(self.config.parallel_starts.max(1)),
        })
    }

    fn connector(&self) -> Arc<Connector> {
        handles!(self => Connector { config, runtime, volumes, network; gate: self.gate.clone() })
    }
}

fn machine(config: &AgentConfig, membership: Option<&Membership>) -> Machine {
    let server = membership.and_then(|membership| membership.servers().current());
    let server = server.and_then(|server| server.parse::<SocketAddr>().ok());
    Machine::new(config, server.map(|server| server.ip()))
}

async fn install_gate(config: &AgentConfig) -> Result<PathBuf, AgentError> {
    let directory = config.data_dir.clone();
    let gate = match config.pod_network {
        PodNetwork::Engine => Ok(PathBuf::new()),
        PodNetwork::Own => blocking(move || gate::install(&directory)).await,
    };
    gate.map_err(|source| AgentError::DataDir {
        path: config.data_dir.clone(),
        source,
    })
}
