//! The pod manager: turns assignments and the engine's updates into tasks of pods, and finds orphans.

mod admit;
mod adopt;
mod assign;
mod fit;
mod network;
mod restore;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use skep_agent_node::{
    Events, Link, Machine, NodeHealth, NodeIdentity, Objects, Outbox, PodAddresses, Power, Roster,
    checkpoint::{Checkpoint, Saved},
    config::AgentConfig,
    link::ServerResponse,
    volumes::Volumes,
};
use skep_agent_runtime::{Container, ContainerId, blocking::joined};
use skep_agent_storage::Storage;
use skep_api::{Node, Pod};
use skep_observe_evidence::Part;
use skep_proto::Assignments;
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::Instant,
};

use self::network::Retry;
use super::{
    lifecycle::Obstacle,
    worker::{Inbox, WorkerHandles},
};
use crate::{
    devices::{Devices, Hotplug},
    engine::{EngineUpdate, leftovers::Leftovers},
    eviction::Eviction,
    network::Network,
};

/// A reachable server may take this long to send the assignments; then the checkpoint is followed all the same.
const ASSIGNMENTS_TIMEOUT: Duration = Duration::from_secs(15);

/// An idle manager gives evidence this often.
const EVIDENCE_EVERY: Duration = Duration::from_secs(60);

/// Longer than the timeout of a call to the engine, for which the manager may wait.
const SILENCE_MAX: Duration = Duration::from_secs(300);

/// The handles used by the pod manager.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) objects: Arc<Objects>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) volumes: Volumes,
    pub(crate) storage: Arc<Storage>,
    pub(crate) devices: Arc<Devices>,
    pub(crate) hotplug: Arc<Hotplug>,
    pub(crate) network: Arc<Network>,
    pub(crate) leftovers: Arc<Leftovers>,
    pub(crate) worker: Arc<WorkerHandles>,
}

/// Turns assignments and the engine's updates into tasks of pods.
pub(crate) struct Manager {
    handles: Arc<Handles>,
    pods: BTreeMap<String, Assigned>,
    /// As a server has it, with the labels and resources that clients have added; `None` until one has sent it.
    node: Option<Box<Node>>,
    /// Pods of this node that this version cannot read, by uid: what there is of them is left alone.
    unread: BTreeSet<String>,
    workers: BTreeMap<String, Arc<Inbox>>,
    tasks: JoinSet<String>,
    /// Containers of the engine's last list that are no known pod's; `None` before its first one. They are nobody's only once a
    /// server has sent the assignments.
    listed: Option<Vec<Container>>,
    source: Source,
    /// The checkpointed assignments, until a server sends new ones.
    saved: Option<Saved>,
    engine_away: bool,
    /// The containers whose process has ended, although the engine has not said so.
    dead: Arc<BTreeSet<ContainerId>>,
    /// Images of assigned pods, which are never removed.
    images_in_use: watch::Sender<BTreeSet<String>>,
    network: NetworkState,
    network_retry: Retry,
    power: Power,
}

struct Assigned {
    pod: Arc<Pod>,
    /// The pod with its former resources, while a resize is not granted.
    before_resize: Option<Arc<Pod>>,
    /// Why it is not.
    resize_pending: Option<Obstacle>,
    /// Why the node does not run the pod.
    rejection: Option<Obstacle>,
    /// Nothing of it is left here; the server knows or will.
    gone: bool,
}

/// On whose word pods run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// No assignments are known yet.
    None,
    /// Pods that are missing from it may still be assigned.
    Checkpoint,
    /// Pods that are missing from its assignments are removed.
    Server,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NetworkState {
    Unknown,
    Wanted,
    Ready,
}

impl Manager {
    /// Runs `saved` if no server sends the assignments in time.
    pub(crate) fn new(
        handles: Arc<Handles>,
        saved: Saved,
        images_in_use: watch::Sender<BTreeSet<String>>,
    ) -> Self {
        Self {
            pods: BTreeMap::new(),
            node: None,
            unread: BTreeSet::new(),
            workers: BTreeMap::new(),
            tasks: JoinSet::new(),
            listed: None,
            source: Source::None,
            saved: Some(saved),
            engine_away: handles.health.barred().is_some(),
            dead: Arc::default(),
            images_in_use,
            network: NetworkState::Unknown,
            network_retry: Retry::now(),
            power: Power::default(),
            handles,
        }
    }

    /// Runs until one of the input channels closes.
    pub(crate) async fn run(
        mut self,
        mut assignments: mpsc::Receiver<Assignments>,
        mut engine: mpsc::Receiver<EngineUpdate>,
        mut evictions: mpsc::Receiver<Eviction>,
    ) {
        let begin = Instant::now();
        let offline_timer = tokio::time::sleep(self.handles.config.offline_after);
        tokio::pin!(offline_timer);
        let mut machine = self.handles.machine.subscribe();
        let mut ipv6 = self.handles.network.ipv6_changes();
        let witness = self
            .handles
            .health
            .evidence
            .witness(Part::Task, "pod manager", SILENCE_MAX);
        loop {
            witness.works();
            let wants_network = self.wants_network();
            let network_again = self.network_retry.at;
            tokio::select! {
                update = assignments.recv() => match update {
                    Some(update) => self.assign(update).await,
                    None => return,
                },
                update = engine.recv() => match update {
                    Some(update) => self.engine(update),
                    None => return,
                },
                () = tokio::time::sleep(EVIDENCE_EVERY) => {}
                Some(eviction) = evictions.recv() => self.evict(eviction),
                Some(done) = self.tasks.join_next() => self.finish(done),
                () = tokio::time::sleep_until(network_again), if wants_network => self.set_up_network().await,
                () = self.handles.addresses.ready.notified() => self.retry(),
                Ok(()) = machine.changed() => self.follow_machine(),
                Ok(()) = ipv6.changed() => self.follow_machine(),
                () = self.handles.devices.freed() => self.retry(),
                () = &mut offline_timer, if self.saved.is_some() => {
                    if self.handles.link.answer() == ServerResponse::Later && begin.elapsed() < ASSIGNMENTS_TIMEOUT {
                        offline_timer.as_mut().reset(Instant::now() + self.handles.config.offline_after);
                    } else {
                        self.restore().await;
                    }
                }
            }
        }
    }

    /// Wakes the pods, because a dependency has become available.
    fn retry(&self) {
        self.workers.values().for_each(|inbox| inbox.retry());
    }

    /// The status and the downward API of pods contain facts of the machine.
    fn follow_machine(&self) {
        self.desire_again(&BTreeSet::new());
    }

    fn evict(&self, eviction: Eviction) {
        if let Some(inbox) = self.workers.get(&eviction.uid) {
            inbox.evict(eviction.why);
        }
    }

    fn finish(&mut self, done: Result<String, tokio::task::JoinError>) {
        let Some(uid) = joined(done) else { return };
        self.workers.remove(&uid);
        match self.pods.get_mut(&uid) {
            Some(assigned) => assigned.gone = true,
            None => self.handles.outbox.forget(&uid),
        }
        self.record_pods();
    }

    /// Publishes the node's pods to the image collector and the local API.
    fn record_pods(&self) {
        let roster = &self.handles.roster;
        roster.complete(self.source == Source::Checkpoint);
        self.images_in_use
            .send_if_modified(|known| roster.update_images(known));
    }
}
