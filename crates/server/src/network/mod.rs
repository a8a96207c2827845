//! The servers' side of the cluster's network: streams network objects to agents, and tracks which agents have applied them.

mod certificates;
mod feed;
mod others;
mod progress;
mod ranges;
mod requests;
mod subscription;

use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

pub(crate) use progress::Follower;
pub(crate) use ranges::service_ranges;
pub use ranges::{MachineNetwork, check_ranges, free_ranges};
pub(crate) use requests::requests_for;
use skep_api::convert;
use skep_net_plan::facts::NO_INGRESS;
use skep_proto::{Hello, NetworkSettings};
use skep_state::State;
use skep_sys::Locked;
pub(crate) use subscription::Subscription;
use tokio::{sync::watch, time::timeout};

use self::{feed::Feed, progress::Progress, requests::Requests};
use crate::{blocking::long, config::CLUSTER_DOMAIN, membership::Membership, replica::Replica};

/// The longest wait for nodes: the servers that they are connected to report within a few seconds.
const REACHED_TIMEOUT: Duration = Duration::from_secs(5);

/// The feed of network objects for agents. Nothing is cached while there is no subscriber.
pub(crate) struct Network {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    settings: NetworkSettings,
    feed: Mutex<Feed>,
    /// The number of the feed's last change.
    updates: watch::Sender<u64>,
    pub progress: Progress,
    pub requests: Requests,
}

impl Network {
    /// For a cluster that is set up like this.
    pub(crate) fn new(membership: &Arc<Membership>, direct_routes: bool) -> Self {
        let settings = &membership.replica.settings;
        Self {
            replica: membership.replica.clone(),
            membership: membership.clone(),
            settings: NetworkSettings {
                pod_cidr: settings.cluster_cidr.to_string(),
                service_cidr: settings.services.cluster_ips.to_string(),
                cluster_domain: CLUSTER_DOMAIN.to_owned(),
                direct_routes,
            },
            feed: Mutex::default(),
            updates: watch::Sender::default(),
            progress: Progress::default(),
            requests: Requests::default(),
        }
    }

    /// Catches up with a state, once for all agents.
    fn follow(&self, state: &State) {
        let mut feed = self.feed();
        if self.updates.receiver_count() == 0 {
            *feed = Feed::default();
            return;
        }
        if feed.follow(state) {
            self.progress.publish(feed.changed_at());
            self.updates.send_replace(feed.last());
        }
        drop(feed);
        self.progress.reach(state.revision());
    }

    /// Waits until all nodes that respond have applied this revision, or [`REACHED_TIMEOUT`] at most.
    pub(crate) async fn reached(&self, revision: u64) {
        let mut settled = self.progress.settled();
        let reached = settled.wait_for(|settled| *settled >= revision);
        if timeout(REACHED_TIMEOUT, reached).await.is_err() {
            tracing::info!(revision, "not all nodes are known to have applied this revision");
        }
    }

    fn feed(&self) -> MutexGuard<'_, Feed> {
        self.feed.locked()
    }
}

/// Publishes changes to agents until shutdown.
pub(crate) async fn feed_network(network: Arc<Network>) {
    tokio::select! {
        () = follow_state(&network) => {}
        () = network.progress.settle() => {}
        () = others::follow(&network) => {}
        () = network.replica.shutdown.cancelled() => {}
    }
}

async fn follow_state(network: &Network) {
    let mut revisions = network.replica.revisions();
    loop {
        revisions.borrow_and_update();
        network.follow(&network.replica.view());
        if revisions.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

/// False for an agent with `--no-ingress`, which needs no TLS secrets.
pub(crate) fn serves_ingresses(hello: &Hello) -> bool {
    let node = convert::value_from_struct(hello.node.clone().unwrap_or_default());
    node["metadata"]["annotations"].get(NO_INGRESS).is_none()
}

/// Subscribes an agent. A server's first subscriber waits until all objects have been encoded.
pub(crate) fn subscribe(network: &Arc<Network>, with_secrets: bool) -> Subscription {
    let subscription = Subscription::new(network.clone(), network.updates.subscribe(), with_secrets);
    long(|| network.follow(&network.replica.view()));
    subscription
}
