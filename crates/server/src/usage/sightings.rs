//! [`Sightings`]: the latest evidence of each agent and each other server.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use skep_api::{Node, ObjectKey, Time};
use skep_observe_verdict::{EVIDENCE_AGE_MAX, Sighting};
use skep_proto::{Evidence, SharedEvidence};
use skep_state::State;
use skep_sys::Locked;
use tokio::time::Instant;

/// The latest evidence of each agent and each other server, in memory only.
#[derive(Default)]
pub(crate) struct Sightings {
    nodes: Mutex<BTreeMap<String, Received>>,
    servers: Mutex<BTreeMap<String, Received>>,
}

struct Received {
    at: Instant,
    clock_ahead_millis: Option<i64>,
    evidence: Arc<Evidence>,
    /// Of a server that can notify.
    notified: Vec<u8>,
}

impl Sightings {
    /// True if it is the machine's first fresh evidence, or has other faulty parts than the last.
    pub(super) fn record(&self, shared: SharedEvidence, now: Time) -> bool {
        let evidence = shared.evidence.unwrap_or_default();
        let time_millis = Some(evidence.time_millis).filter(|time| *time != 0);
        let received = Received {
            at: Instant::now(),
            clock_ahead_millis: time_millis.map(|time| time.saturating_sub(now.as_millis())),
            evidence: Arc::new(evidence),
            notified: shared.notified,
        };
        let mut machines = if shared.is_server {
            self.servers.locked()
        } else {
            self.nodes.locked()
        };
        let is_known = machines
            .get(&shared.name)
            .is_some_and(|last| last.is_fresh() && last.faulty().eq(received.faulty()));
        machines.insert(shared.name, received);
        !is_known
    }

    /// Records that a server runs, and its time, although it sends no evidence.
    pub(crate) fn record_clock(&self, server: &str, time: Time, now: Time) {
        let evidence = Evidence {
            time_millis: time.as_millis(),
            ..Evidence::default()
        };
        let shared = SharedEvidence {
            name: server.to_owned(),
            is_server: true,
            evidence: Some(evidence),
            notified: Vec::new(),
        };
        self.record(shared, now);
    }

    /// By the node's name.
    pub(crate) fn of_nodes(&self) -> BTreeMap<String, Sighting> {
        let nodes = self.nodes.locked();
        nodes
            .iter()
            .map(|(name, one)| (name.clone(), one.sighting()))
            .collect()
    }

    pub(crate) fn of_server(&self, name: &str) -> Option<Sighting> {
        self.servers.locked().get(name).map(Received::sighting)
    }

    /// The other servers that can notify and are heard, each with its record of what the receivers know.
    pub(crate) fn notifiers(&self) -> BTreeMap<String, Vec<u8>> {
        let servers = self.servers.locked();
        let heard = servers
            .iter()
            .filter(|(_, one)| one.is_fresh() && !one.notified.is_empty());
        heard
            .map(|(name, one)| (name.clone(), one.notified.clone()))
            .collect()
    }

    /// Forgets the machines that have been removed.
    pub(crate) fn prune(&self, state: &State, is_member: impl Fn(&str) -> bool) {
        let exists = |name: &str| state.get::<Node>(&ObjectKey::cluster(name)).is_some();
        self.nodes
            .locked()
            .retain(|name, one| one.is_fresh() || exists(name));
        self.servers
            .locked()
            .retain(|name, one| one.is_fresh() || is_member(name));
    }
}

impl Received {
    fn is_fresh(&self) -> bool {
        self.at.elapsed() <= EVIDENCE_AGE_MAX
    }

    fn faulty(&self) -> impl Iterator<Item = (i32, &str)> {
        self.evidence
            .faults
            .iter()
            .map(|fault| (fault.part, fault.name.as_str()))
    }

    fn sighting(&self) -> Sighting {
        Sighting {
            age: self.at.elapsed(),
            clock_ahead_millis: self.clock_ahead_millis,
            evidence: self.evidence.clone(),
        }
    }
}
