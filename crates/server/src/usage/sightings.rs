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
    /// If this is only a server's time: when its last evidence came.
    evidence_at: Option<Instant>,
    /// Of a server that can notify.
    notified: Vec<u8>,
}

impl Sightings {
    /// True if it is the machine's first fresh evidence, or has other faulty parts than the last.
    pub(super) fn record(&self, shared: SharedEvidence, now: Time) -> bool {
        let evidence = shared.evidence.unwrap_or_default();
        let time_millis = Some(evidence.time_millis).filter(|time| *time != 0);
        let mut received = Received {
            at: Instant::now(),
            clock_ahead_millis: time_millis.map(|time| time.saturating_sub(now.as_millis())),
            evidence: Arc::new(evidence),
            evidence_at: None,
            notified: shared.notified,
        };
        let mut machines = if shared.is_server {
            self.servers.locked()
        } else {
            self.nodes.locked()
        };
        let last = machines.get(&shared.name);
        let is_known = last.is_some_and(|last| last.is_fresh() && last.faulty().eq(received.faulty()));
        if let Some(last) = last.filter(|_| shared.is_server && !received.has_parts()) {
            received.evidence_at = last.has_parts().then_some(last.at).or(last.evidence_at);
        }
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

    pub(crate) fn of_node(&self, name: &str) -> Option<Sighting> {
        self.nodes.locked().get(name).map(Received::sighting)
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

    fn has_parts(&self) -> bool {
        self.evidence.working > 0 || !self.evidence.faults.is_empty()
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
            evidence_age: self.evidence_at.map(|at| at.elapsed()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_time_of_a_server_does_not_renew_its_evidence() {
        let sightings = Sightings::default();
        let now = Time::from_secs(1);
        let shared = || SharedEvidence {
            name: "b".to_owned(),
            is_server: true,
            evidence: Some(Evidence {
                working: 3,
                ..Evidence::default()
            }),
            notified: Vec::new(),
        };
        let age = || {
            sightings
                .of_server("b")
                .unwrap()
                .evidence_age
                .map(|age| age.as_secs())
        };
        sightings.record_clock("b", now, now);
        assert_eq!(age(), None, "a server of 1.0.0 never sends any");
        sightings.record(shared(), now);
        for expected in [20, 40] {
            tokio::time::advance(Duration::from_secs(20)).await;
            sightings.record_clock("b", now, now);
            assert_eq!(age(), Some(expected));
        }
        sightings.record(shared(), now);
        assert_eq!(age(), None);
    }
}
