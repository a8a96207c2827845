//! The steps of a shutdown, each with a deadline, and their reversal.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skep_agent_node::{
    Events, Link, NodeHealth, NodeIdentity, PodAddresses, Roster, checkpoint::Checkpoint, clock,
    config::AgentConfig, spec::label,
};
use skep_agent_runtime::{RunState, Runtime};
use skep_agent_storage::{Storage, csi, detach_all, replication};
use skep_api::{Node, ObjectKey, duration};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::stages::{grace_max, share, stages};
use crate::{
    engine,
    network::Network,
    pods::{lifecycle::Suspension, worker::Suspender},
};

const POLL_EVERY: Duration = Duration::from_millis(250);

/// The most time that pods have to leave for the volumes.
const VOLUMES_RESERVE: Duration = Duration::from_secs(15);

/// How long the cluster is waited for: to send the pods to an agent that has just started, or to take the node's addresses.
const CLUSTER_TIMEOUT: Duration = Duration::from_secs(4);

/// How long a node keeps forwarding for addresses that it has released, until their next holder has announced them.
const ADDRESS_LINGER: Duration = Duration::from_millis(1500);

/// The handles used by a shutdown.
pub(crate) struct Sequence {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) link: Arc<Link>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) storage: Arc<Storage>,
    pub(crate) network: Arc<Network>,
    pub(crate) suspender: Arc<Suspender>,
}

impl Sequence {
    /// Goes on after a step has failed, and returns the first error.
    pub(super) async fn shut_down(
        &self,
        grace_period: Duration,
        is_cancelled: &(impl Fn() -> bool + Sync),
    ) -> Result<(), String> {
        let deadline = Instant::now() + grace_period;
        let message = format!("the node shuts down within {}", duration::human(grace_period));
        tracing::info!("{message}");
        self.events.node(false, Node::SHUTDOWN, message);
        // After a boot without a server, Services need the endpoints from before the shutdown.
        self.checkpoint.hold_facts();
        let why = "the machine is going down; if it is not, run `skep agent shutdown --cancel` there";
        self.health.bar(Node::SHUTDOWN, Some(why));
        let reserve = VOLUMES_RESERVE.min(grace_period / 4);
        let (_, pods) = tokio::join!(
            timeout(CLUSTER_TIMEOUT.min(grace_period / 2), self.addresses_released()),
            self.stop_pods(deadline - reserve, reserve / 2, is_cancelled),
        );
        if is_cancelled() {
            return pods;
        }
        let devices = replication::shut_down(&self.storage, self.staying_nodes(), deadline).await;
        let outcome = pods.and(devices.map_err(|error| error.to_string()));
        match &outcome {
            Ok(()) => tracing::info!("the node has shut down"),
            Err(why) => {
                tracing::warn!("the node's shutdown is incomplete: {why}");
                self.events.node(true, "NodeShutdownIncomplete", why.clone());
            }
        }
        outcome
    }

    pub(super) fn resume(&self) {
        let message = "the shutdown is cancelled: the node serves again";
        tracing::info!("{message}");
        self.events
            .node(false, "NodeShutdownCancelled", message.to_owned());
        replication::resume(&self.storage);
        self.suspender.resume();
        self.health.bar(Node::SHUTDOWN, None);
        self.checkpoint.release_facts();
    }

    /// Each stage also covers the pods that earlier ones have left, so the outcome is that of the last.
    async fn stop_pods(
        &self,
        deadline: Instant,
        unmount_time: Duration,
        is_cancelled: &(impl Fn() -> bool + Sync),
    ) -> Result<(), String> {
        let left = || deadline.duration_since(Instant::now());
        let _ = timeout(CLUSTER_TIMEOUT.min(left() / 4), self.roster.assigned()).await;
        let all = stages(&self.roster.all(), |pod| csi::may_be_driver(&self.storage, pod));
        let mut later = all.as_slice();
        let mut outcome = Ok(());
        while let [_, rest @ ..] = later
            && !is_cancelled()
        {
            later = rest;
            let spared = BTreeSet::from_iter(later.iter().flat_map(|stage| stage.uids.clone()));
            outcome = self
                .stop_all_but(spared, share(left(), later), unmount_time)
                .await;
        }
        outcome
    }

    async fn stop_all_but(
        &self,
        spared: BTreeSet<String>,
        time: Duration,
        unmount_time: Duration,
    ) -> Result<(), String> {
        let stopped_by = Instant::now() + time;
        let unmounted_by = stopped_by + unmount_time;
        let suspension = Suspension {
            since: clock::now(),
            grace_max: grace_max(time),
        };
        self.suspender.suspend(suspension, spared.clone());
        let late = loop {
            sleep(POLL_EVERY).await;
            let active = self.active_pods(unmounted_by).await?;
            if active.is_subset(&spared) || Instant::now() >= stopped_by {
                break &active - &spared;
            }
        };
        let mounted = &late | &spared;
        let detached = timeout_at(unmounted_by, detach_all(&self.storage, &mounted)).await;
        if let Some(uid) = late.first() {
            let pod = self.roster.by_uid(uid);
            let name = pod.map_or_else(|| uid.clone(), |pod| pod.metadata.key().to_string());
            return Err(format!(
                "pod {name} has not stopped in time: see `skep agent pods`"
            ));
        }
        match detached {
            Ok(result) => result.map_err(|error| format!("cannot unmount a volume: {error}")),
            Err(_) => Err("a volume was not unmounted in time: check its server or CSI driver".to_owned()),
        }
    }

    /// The uids of the pods that have a running container, or may get one.
    async fn active_pods(&self, deadline: Instant) -> Result<BTreeSet<String>, String> {
        let mut active = self.suspender.busy();
        let listed = timeout_at(deadline, engine::containers(&self.identity, &*self.runtime)).await;
        let containers = listed
            .map_err(|_| "the container engine has not answered in time, so pods may still run".to_owned())?
            .map_err(|error| {
                format!("the container engine does not answer, so pods may still run: {error}")
            })?;
        let running = containers
            .iter()
            .filter(|one| matches!(one.state, RunState::Running { .. }));
        active.extend(running.filter_map(|one| one.labels.get(label::POD_UID).cloned()));
        Ok(active)
    }

    /// netd releases the addresses of load balancers when the node's condition comes back from the servers.
    async fn addresses_released(&self) {
        if self.addresses.announced().is_empty() {
            return;
        }
        while !self.addresses.announced().is_empty() {
            sleep(POLL_EVERY).await;
        }
        sleep(ADDRESS_LINGER).await;
    }

    /// The nodes that are neither lost nor shutting down; none unless a quorum has recorded this node's own shutdown.
    fn staying_nodes(&self) -> BTreeSet<String> {
        let is_connected = self.link.is_up();
        self.network.with_facts(|facts| {
            let own = facts.get::<Node>(&ObjectKey::cluster(&self.config.node_name));
            let is_recorded = is_connected && own.is_some_and(Node::is_shutting_down);
            // Among the facts, only a node that is lost or shuts down has a condition.
            let nodes = facts.list::<Node>(None).map(|(_, node)| node);
            let staying = nodes.filter(|node| is_recorded && node.status.conditions.is_empty());
            staying.map(|node| node.metadata.name.clone()).collect()
        })
    }
}
