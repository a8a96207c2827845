//! Takes part in the elections for addresses, and announces those that the node has won.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

use skep_api::{ObjectKey, Service};
use skep_net_kernel::arp::connected_subnets;
use skep_net_plan::balancer::{Election, Eligibility, Heartbeat, INTERVAL, watches};
use skep_sys::Locked;
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior, interval, sleep_until},
};

use super::{
    Balancer,
    addresses::{Addresses, Conflict},
    change,
    heartbeats::Heartbeats,
};
use crate::{Subject, node::Node};

/// Without a server for longer than this, the node leaves addresses to others.
const STALE_AFTER_SECONDS: u64 = 30;

/// The interval at which the carriers and subnets of the interfaces are read.
const LINKS_EVERY: Duration = Duration::from_secs(2);

pub(super) struct Announcer<'a> {
    balancer: &'a Balancer,
    node: &'a Node,
    known: watch::Receiver<()>,
    election: Election,
    addresses: Addresses,
    heartbeats: Heartbeats<'a>,
    links_read: Instant,
}

impl<'a> Announcer<'a> {
    pub(super) fn new(balancer: &'a Balancer, own: IpAddr) -> Self {
        let node = &*balancer.node;
        Self {
            balancer,
            node,
            known: node.changes.subscribe(),
            election: Election::new(&node.name),
            addresses: Addresses::new(own),
            heartbeats: Heartbeats::new(&balancer.tls, &node.sockets, own),
            links_read: Instant::now(),
        }
    }

    pub(super) async fn run(mut self) {
        let mut tick = interval(INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_refresh = Instant::now();
        self.refresh_watches();
        self.tick();
        self.election
            .resume(&std::mem::take(&mut *self.balancer.announced.locked()));
        self.settle();
        loop {
            let due = self.election.due();
            tokio::select! {
                () = change(&mut self.known, last_refresh) => {
                    last_refresh = Instant::now();
                    self.refresh_watches();
                }
                _ = tick.tick(), if self.election.is_candidate() => self.tick(),
                () = reached(due) => {}
                (from, heartbeat) = self.heartbeats.next() => self.on_heartbeat(&from, &heartbeat),
                conflict = self.addresses.answer() => self.report(&conflict),
            }
            self.settle();
        }
    }

    fn on_heartbeat(&mut self, from: &str, heartbeat: &Heartbeat) {
        if self
            .election
            .on_heartbeat(from, heartbeat, Instant::now().into_std())
        {
            self.send_heartbeats();
        }
        if heartbeat.is_isolated {
            self.heartbeats.acknowledge(from);
            self.addresses.insist(&heartbeat.addresses);
        }
    }

    /// Recomputes which nodes watch each address.
    fn refresh_watches(&mut self) {
        let mut watches = watches(&self.node.known().facts);
        if self.node.state().agent_lost.is_some() {
            // The agent itself relays connections to the API.
            let of_api = watches
                .values_mut()
                .filter(|watch| watch.services.contains(&Service::api_key()));
            of_api.for_each(|watch| {
                watch
                    .candidates
                    .retain(|candidate| candidate.node != self.node.name);
            });
        }
        if self.is_shutting_down() {
            // Only this node drops itself: the others still expect its heartbeats, and so take its release.
            for watch in watches.values_mut().filter(|watch| watch.candidates.len() > 1) {
                watch
                    .candidates
                    .retain(|candidate| candidate.node != self.node.name);
            }
        }
        self.election.watch(watches, Instant::now().into_std());
        self.read_links();
        self.addresses
            .watch(self.election.watched().map(|(address, _)| address));
        let watched = self.election.watched().flat_map(|(_, watch)| &watch.candidates);
        let peers = watched.map(|candidate| (candidate.address, candidate.node.clone()));
        self.heartbeats.expect_from(peers.collect());
    }

    fn is_shutting_down(&self) -> bool {
        let known = self.node.known();
        let own = known
            .facts
            .get::<skep_api::Node>(&ObjectKey::cluster(&self.node.name));
        own.is_some_and(skep_api::Node::is_shutting_down)
    }

    /// Records in the election for which addresses the node is off-link; true if that has changed.
    fn read_links(&mut self) -> bool {
        self.links_read = Instant::now();
        if !self.election.is_candidate() {
            return false;
        }
        let Ok(subnets) = connected_subnets() else {
            return false;
        };
        let mut off_link = BTreeSet::new();
        let mut has_changed = false;
        for (address, _) in self.election.watched() {
            let is_off_link = !subnets.iter().any(|subnet| subnet.contains(address));
            has_changed |= is_off_link != self.election.is_off_link(address);
            off_link.extend(is_off_link.then_some(address));
        }
        self.election.set_off_link(&off_link);
        has_changed
    }

    fn tick(&mut self) {
        let has_other_links = self.links_read.elapsed() >= LINKS_EVERY && self.read_links();
        if has_other_links || self.addresses.has_lost_interface() {
            self.refresh_watches();
        }
        let eligibility = self.eligibility();
        self.election
            .set_eligibility(eligibility, Instant::now().into_std());
        self.election
            .set_unreachable(&self.balancer.unreachable.locked(), Instant::now().into_std());
        self.addresses.is_isolated = self.election.is_isolated();
        self.addresses.repeat();
        self.send_heartbeats();
    }

    fn eligibility(&mut self) -> Eligibility {
        let is_connected = self.addresses.is_connected(self.heartbeats.peers());
        let state = self.node.state();
        if !state.is_ready() {
            return Eligibility::NotReady;
        }
        if !self.heartbeats.open() || !is_connected || state.is_abandoned() {
            return Eligibility::CutOff;
        }
        if state.readiness.offline_seconds >= STALE_AFTER_SECONDS {
            return Eligibility::Stale;
        }
        Eligibility::Ready
    }

    /// Sends heartbeats to the nodes that watch the announced addresses.
    fn send_heartbeats(&mut self) {
        self.heartbeats.is_stale = self.election.eligibility() == Eligibility::Stale;
        let announced: Vec<IpAddr> = self.election.announced().map(|(address, _)| address).collect();
        self.heartbeats.send(&self.election, &announced, false);
    }

    /// Reconciles the announced addresses with the result of the election.
    fn settle(&mut self) {
        self.election.decide(Instant::now().into_std());
        let announced = self.election.announced();
        let announced: BTreeMap<IpAddr, &[ObjectKey]> = announced
            .map(|(address, watch)| (address, watch.services.as_slice()))
            .collect();
        let before: BTreeSet<IpAddr> = self.addresses.announced().collect();
        if announced.keys().eq(&before) {
            return;
        }
        let ended: Vec<IpAddr> = before
            .into_iter()
            .filter(|address| !announced.contains_key(address))
            .collect();
        self.addresses.end(&ended);
        self.heartbeats.send(&self.election, &ended, true);
        for (address, services) in &announced {
            if self.addresses.begin(*address) {
                let node = &self.node.name;
                self.event(
                    services,
                    false,
                    "Announced",
                    &format!("node {node} announces {address}"),
                );
                if self.election.is_off_link(*address) {
                    let message = format!(
                        "node {node} has no connected interface in the network of {address}: unless a router leads there, check \
                         the cables, and the pool's addresses and nodeSelector"
                    );
                    self.event(services, true, "AddressOffLink", &message);
                }
            }
        }
        let announced = announced.keys().copied().collect();
        self.send_heartbeats();
        self.balancer.set_announced(announced);
    }

    fn report(&self, conflict: &Conflict) {
        let mut announced = self.election.announced();
        let Some((_, watch)) = announced.find(|(address, _)| *address == conflict.address) else {
            return;
        };
        let message = format!(
            "another machine, {}, answers for {} too: take the address from it; if it is a node of the cluster, open UDP port {} \
             between the nodes",
            conflict.machine(),
            conflict.address,
            Heartbeats::PORT,
        );
        self.event(&watch.services, true, "AddressConflict", &message);
    }

    fn event(&self, services: &[ObjectKey], warning: bool, reason: &str, message: &str) {
        for service in services {
            let subject = Subject::Service(service.namespace.clone(), service.name.clone());
            self.node.event(subject, warning, reason, message.to_owned());
        }
    }
}

/// A process that ends without a successor does not let other nodes wait.
impl Drop for Announcer<'_> {
    fn drop(&mut self) {
        if self.node.state().is_replaced {
            return;
        }
        let announced: Vec<IpAddr> = self.addresses.announced().collect();
        self.heartbeats.send(&self.election, &announced, true);
    }
}

async fn reached(due: Option<std::time::Instant>) {
    match due {
        Some(due) => sleep_until(due.into()).await,
        None => std::future::pending().await,
    }
}
