//! State shared by the agent's tasks.

mod net;

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::PathBuf,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU64, AtomicUsize},
    },
};

use skep_api::{Container, Pod};
use skep_proto::EventReport;
use tokio::sync::{Notify, Semaphore, watch};

use crate::{
    AgentConfig, PodNetwork,
    alerts::Alerts,
    checkpoint::{Checkpoint, Owner},
    clock,
    devices::Devices,
    eviction::Pressures,
    home::Home,
    images::Images,
    ingress::Ingress,
    link::Link,
    network::Network,
    node::Machine,
    objects::Objects,
    outbox::Outbox,
    pod::Note,
    probe::Prober,
    roster::Roster,
    runtime::Runtime,
    spec::Facts,
    storage::Storage,
    usage::Inventory,
    volumes::Volumes,
};

pub(crate) use net::Bridge;
use net::Net;

/// State shared by the agent's tasks.
pub(crate) struct Shared {
    pub(crate) config: AgentConfig,
    /// The node's identity in the data folder.
    pub(crate) home: Home,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) volumes: Volumes,
    pub(crate) storage: Storage,
    pub(crate) objects: Objects,
    pub(crate) images: Images,
    /// The node's part of the cluster's registry.
    pub(crate) exchange: skep_exchange::Node,
    pub(crate) outbox: Outbox,
    /// The data kept on disk for a start without a server.
    pub(crate) checkpoint: Arc<Checkpoint>,
    /// The pods of this node, for local queries.
    pub(crate) roster: Roster,
    /// The running containers, for measuring their usage.
    pub(crate) inventory: Inventory,
    pub(crate) alerts: Alerts,
    /// The state of the session with a server.
    pub(crate) link: Link,
    pub(crate) prober: Prober,
    /// What pods are connected by.
    pub(crate) network: Network,
    /// The node's proxy for Ingresses.
    pub(crate) ingress: Ingress,
    /// Devices and exclusive CPUs, and their allocation.
    pub(crate) devices: Devices,
    /// Limits how many containers are created and started concurrently.
    pub(crate) starts: Semaphore,
    /// The cluster's id, once a server or the checkpoint has provided it.
    cluster: OnceLock<String>,
    cluster_known: watch::Sender<bool>,
    /// Set if the engine may not lower OOM scores on this machine; trying again costs a failed start each time.
    pub(crate) oom_score_refused: AtomicBool,
    /// See [`crate::runtime::EngineInfo::has_slow_network_setup`].
    pub(crate) has_slow_network_setup: AtomicBool,
    /// Incremented when the engine's list of images may have changed.
    pub(crate) image_changes: AtomicU64,
    pub(crate) machine: Machine,
    /// The program that containers begin with where the agent connects pods itself; see [`crate::spec::gate`].
    pub(crate) gate: PathBuf,
    /// The number of GPUs that were reported as unusable because the engine lacks a runtime for them.
    pub(crate) useless_gpus: AtomicUsize,
    pressures: Mutex<Pressures>,
    /// Engine errors by the uid of the waiting pod.
    troubles: Mutex<BTreeMap<String, String>>,
    /// Notified when the node's status has to be reported.
    pub(crate) node_changed: Notify,
    /// Told when pods can have a network from now on.
    pub(crate) network_ready: Notify,
    net: Mutex<Net>,
}

impl Shared {
    pub(crate) fn new(
        config: AgentConfig,
        home: Home,
        runtime: Arc<dyn Runtime>,
        (machine, gate): (Machine, PathBuf),
        prober: Prober,
        devices: Devices,
        network: Network,
    ) -> Self {
        let store = skep_registry::Store::new(config.data_dir.join("images"));
        let exchange = skep_exchange::Node::new(&config.node_name, store);
        Self {
            volumes: Volumes::new(&config.data_dir),
            storage: Storage::new(&config.data_dir),
            objects: Objects::default(),
            images: Images::new(Arc::clone(&runtime), &config.data_dir).with_exchange(exchange.clone()),
            exchange,
            outbox: Outbox::default(),
            checkpoint: Arc::default(),
            roster: Roster::default(),
            inventory: Inventory::default(),
            alerts: Alerts::default(),
            link: Link::new(clock::now()),
            starts: Semaphore::new(config.parallel_starts.max(1)),
            cluster: OnceLock::new(),
            cluster_known: watch::channel(false).0,
            oom_score_refused: AtomicBool::new(false),
            has_slow_network_setup: AtomicBool::new(false),
            image_changes: AtomicU64::new(0),
            useless_gpus: AtomicUsize::new(0),
            pressures: Mutex::default(),
            troubles: Mutex::default(),
            node_changed: Notify::new(),
            network_ready: Notify::new(),
            devices,
            network,
            ingress: Ingress::new(&config),
            net: Mutex::default(),
            config,
            home,
            runtime,
            machine,
            gate,
            prober,
        }
    }

    /// The cluster's id; empty until it is known, and nothing is started until then.
    pub(crate) fn cluster(&self) -> &str {
        self.cluster.get().map_or("", String::as_str)
    }

    /// The node's current name, and former ones under which the engine may still have containers.
    pub(crate) fn names(&self) -> Vec<String> {
        let mut names = vec![self.config.node_name.clone()];
        names.extend(self.home.former_names());
        names
    }

    /// True where the agent connects pods itself, and not the engine.
    pub(crate) fn connects_pods(&self) -> bool {
        self.config.pod_network == PodNetwork::Own
    }

    /// Whose the network of this node's pods is in the kernel: several agents may share a machine.
    pub(crate) fn owner(&self) -> String {
        format!("{}/{}", self.cluster(), self.config.node_name)
    }

    /// True if the data folder contains files of pods.
    pub(crate) fn has_pods(&self) -> bool {
        match self.volumes.known() {
            Ok(known) => !known.is_empty(),
            // An unreadable folder may contain some.
            Err(_) => true,
        }
    }

    /// Binds the node to the recorded cluster: the data folder contains pods of it.
    pub(crate) fn stay_in_cluster(&self) {
        let id = self.home.cluster();
        if !id.is_empty() && self.cluster.set(id).is_ok() {
            self.cluster_known.send_replace(true);
        }
    }

    /// The last known containers of the node's pods, including those from before the agent's start.
    pub(crate) fn last_containers(&self) -> Vec<String> {
        let pods = self.roster.all();
        let told = pods.iter().map(|pod| {
            self.outbox
                .status(&pod.metadata.uid)
                .unwrap_or_else(|| pod.status.clone())
        });
        let told: Vec<_> = told.collect();
        let statuses = if told.is_empty() {
            self.home.statuses_before()
        } else {
            &told
        };
        let containers = statuses.iter().flat_map(|status| &status.container_statuses);
        let ids = containers.filter_map(|container| container.container_id.rsplit_once("://"));
        ids.map(|(_, id)| id.to_owned()).collect()
    }

    /// Sets or clears a reason for which no pods are started; the node's condition reports it.
    pub(crate) fn bar(&self, reason: &'static str, why: Option<&str>) {
        if self.home.bar(reason, why) {
            self.node_changed.notify_one();
        }
    }

    /// Records the node's cluster.
    ///
    /// # Errors
    /// The id of another cluster that the node belongs to already.
    pub(crate) fn join_cluster(&self, id: &str) -> Result<(), String> {
        let ours = self.cluster.get_or_init(|| id.to_owned());
        if ours != id {
            return Err(ours.clone());
        }
        if self.home.join(id) {
            self.checkpoint.own(&Owner {
                cluster_id: id.to_owned(),
                node_name: self.config.node_name.clone(),
            });
        }
        self.cluster_known.send_replace(true);
        Ok(())
    }

    /// Waits until the cluster's id, and with it the labels of this node's containers, is known.
    pub(crate) async fn cluster_known(&self) {
        let mut known = self.cluster_known.subscribe();
        // The sender lives as long as this does.
        drop(known.wait_for(|known| *known).await);
    }

    /// The folder of seccomp profiles of type Localhost.
    pub(crate) fn seccomp_dir(&self) -> PathBuf {
        self.config.data_dir.join("seccomp")
    }

    /// Facts about the node that pods can refer to.
    pub(crate) fn facts(&self, pod_address: Option<Ipv4Addr>) -> Facts {
        Facts {
            node_name: self.config.node_name.clone(),
            host_ip: self.host_ip(),
            pod_address,
            allocatable: self.machine.facts().allocatable.clone(),
            service_links: Vec::new(),
        }
    }

    /// Records an event about a pod.
    pub(crate) fn event(&self, pod: &Pod, note: Note) {
        let meta = &pod.metadata;
        let is_in = |list: &[Container]| list.iter().any(|container| container.name == note.container);
        let field_path = match note.container.as_str() {
            "" => String::new(),
            name if is_in(&pod.spec.init_containers) => format!("spec.initContainers{{{name}}}"),
            name if is_in(&pod.spec.ephemeral_containers) => format!("spec.ephemeralContainers{{{name}}}"),
            name => format!("spec.containers{{{name}}}"),
        };
        self.outbox.event(EventReport {
            kind: "Pod".to_owned(),
            namespace: meta.namespace.clone(),
            name: meta.name.clone(),
            uid: meta.uid.clone(),
            field_path,
            warning: note.warning,
            reason: note.reason.to_owned(),
            message: note.message,
            alert: None,
            time_millis: clock::now().as_millis(),
        });
    }

    /// Records an event about the node.
    pub(crate) fn node_event(&self, warning: bool, reason: &str, message: String) {
        self.outbox.event(EventReport {
            kind: "Node".to_owned(),
            name: self.config.node_name.clone(),
            warning,
            reason: reason.to_owned(),
            message,
            time_millis: clock::now().as_millis(),
            ..EventReport::default()
        });
    }

    /// The node's current resource pressures.
    pub(crate) fn pressures(&self) -> Pressures {
        let pressures = self.pressures.lock();
        pressures.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Sets the node's resource pressures.
    pub(crate) fn set_pressures(&self, pressures: Pressures) {
        let known = self.pressures.lock();
        let mut known = known.unwrap_or_else(PoisonError::into_inner);
        if *known != pressures {
            *known = pressures;
            self.node_changed.notify_one();
        }
    }

    /// Sets or clears the engine error for a pod.
    pub(crate) fn set_trouble(&self, pod_uid: &str, words: Option<String>) {
        let mut troubles = self.troubles.lock().unwrap_or_else(PoisonError::into_inner);
        let is_news = troubles.get(pod_uid) != words.as_ref();
        match words {
            Some(words) => drop(troubles.insert(pod_uid.to_owned(), words)),
            None => drop(troubles.remove(pod_uid)),
        }
        drop(troubles);
        if is_news {
            self.node_changed.notify_one();
        }
    }

    /// An engine error that affects some pod.
    pub(crate) fn trouble(&self) -> Option<String> {
        let troubles = self.troubles.lock().unwrap_or_else(PoisonError::into_inner);
        troubles.values().next().cloned()
    }
}
