//! Takes part in the elections for addresses, and announces those that the node has won.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
    time::Duration,
};

use skep_api::ObjectKey;
use skep_network::balancer::{Election, INTERVAL, Standing, watches};
use skep_proto::EventReport;
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior, interval, sleep_until},
};

use super::{
    Handles,
    addresses::{Addresses, Conflict},
    change,
    heartbeats::Heartbeats,
};
use crate::{
    clock,
    membership::Membership,
    node::{Bridge, link::LinkState},
};

/// Without a server for longer than this, the node leaves addresses to others.
const STALE_AFTER: Duration = Duration::from_secs(30);

pub(super) struct Announcer {
    handles: Arc<Handles>,
    known: watch::Receiver<u64>,
    election: Election,
    addresses: Addresses,
    heartbeats: Heartbeats,
}

impl Announcer {
    pub(super) fn new(handles: Arc<Handles>, membership: Option<Arc<Membership>>, own: Ipv4Addr) -> Self {
        let mut known = handles.network.known();
        known.mark_changed();
        Self {
            known,
            election: Election::new(&handles.config.node_name),
            addresses: Addresses::new(own),
            heartbeats: Heartbeats::new(membership, own),
            handles,
        }
    }

    pub(super) async fn run(mut self) {
        let mut tick = interval(INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut looked = Instant::now();
        loop {
            let due = self.election.due();
            tokio::select! {
                () = change(&mut self.known, looked) => {
                    looked = Instant::now();
                    self.look();
                }
                _ = tick.tick(), if self.election.is_candidate() => self.tick(),
                () = reached(due) => {}
                (from, heartbeat) = self.heartbeats.next() => {
                    if self.election.hear(&from, &heartbeat, Instant::now().into_std()) {
                        self.tell();
                    }
                }
                conflict = self.addresses.answer() => self.report(&conflict),
            }
            self.settle();
        }
    }

    /// Looks at who watches which address.
    fn look(&mut self) {
        let watches = self.handles.network.look(watches);
        self.election.watch(watches, Instant::now().into_std());
        self.addresses
            .watch(self.election.watched().map(|(address, _)| address));
        let watched = self.election.watched().flat_map(|(_, watch)| &watch.candidates);
        let peers = watched.map(|candidate| (candidate.address, candidate.node.clone()));
        self.heartbeats.expect_from(peers.collect());
    }

    fn tick(&mut self) {
        if self.addresses.has_lost_interface() {
            self.look();
        }
        let standing = self.standing();
        self.election.stand(standing, Instant::now().into_std());
        self.addresses.repeat();
        self.tell();
    }

    fn standing(&mut self) -> Standing {
        let is_connected = self.addresses.is_connected(self.heartbeats.peers());
        if self.handles.addresses.bridge() != Bridge::Replaced {
            return Standing::NotReady;
        }
        if !self.heartbeats.open() || !is_connected {
            return Standing::CutOff;
        }
        match self.handles.link.state() {
            LinkState::CutOff { since, .. } if clock::now().since(since) >= STALE_AFTER => Standing::Stale,
            _ => Standing::Ready,
        }
    }

    /// Tells the nodes that watch the announced addresses.
    fn tell(&mut self) {
        self.heartbeats.is_stale = self.election.standing() == Standing::Stale;
        let announced: Vec<Ipv4Addr> = self.election.announced().map(|(address, _)| address).collect();
        self.heartbeats.send(&self.election, &announced, false);
    }

    /// Brings what is announced to what the election says.
    fn settle(&mut self) {
        self.election.decide(Instant::now().into_std());
        let announced = self.election.announced();
        let announced: BTreeMap<Ipv4Addr, &[ObjectKey]> = announced
            .map(|(address, watch)| (address, watch.services.as_slice()))
            .collect();
        let before: BTreeSet<Ipv4Addr> = self.addresses.announced().collect();
        if announced.keys().eq(&before) {
            return;
        }
        let ended: Vec<Ipv4Addr> = before
            .into_iter()
            .filter(|address| !announced.contains_key(address))
            .collect();
        self.addresses.end(&ended);
        self.heartbeats.send(&self.election, &ended, true);
        for (address, services) in &announced {
            if self.addresses.begin(*address) {
                let node = &self.handles.config.node_name;
                self.event(
                    services,
                    false,
                    "Announced",
                    &format!("node {node} announces {address}"),
                );
            }
        }
        let announced = announced.keys().map(ToString::to_string).collect();
        self.tell();
        self.handles.addresses.set_announced(announced);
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
            tracing::info!(%service, reason, "{message}");
            self.handles.outbox.event(EventReport {
                kind: "Service".to_owned(),
                namespace: service.namespace.clone(),
                name: service.name.clone(),
                warning,
                reason: reason.to_owned(),
                message: message.to_owned(),
                time_millis: clock::now().as_millis(),
                ..EventReport::default()
            });
        }
    }
}

/// An agent that ends does not let others wait.
impl Drop for Announcer {
    fn drop(&mut self) {
        let announced: Vec<Ipv4Addr> = self.addresses.announced().collect();
        self.heartbeats.send(&self.election, &announced, true);
    }
}

async fn reached(due: Option<std::time::Instant>) {
    match due {
        Some(due) => sleep_until(due.into()).await,
        None => std::future::pending().await,
    }
}
