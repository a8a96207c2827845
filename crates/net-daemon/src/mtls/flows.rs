//! The traffic counters of one proxy, by peer and port.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use skep_api::mtls::FLOWS_MAX;
use skep_net_plan::mesh::Peer;
use skep_proto::{Flow, FlowCounters};
use skep_sys::Locked;

use super::exchange::{Exchanges, Sender};

/// Recent figures cover the current period and the one before.
const PERIOD: Duration = Duration::from_secs(60);

/// A flow without connections is dropped after this many periods.
const IDLE_PERIODS_MAX: u32 = 60;

/// The flows that take the excess: each direction, with and without TLS.
const OVERFLOWS: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    Inbound,
    Outbound,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FlowKey {
    pub(super) direction: Direction,
    pub(super) peer: Peer,
    pub(super) port: u16,
    pub(super) is_mtls: bool,
}

pub(super) struct Flows(Mutex<Table>);

/// Counts the traffic of one open connection.
pub(super) struct Meter {
    counters: Arc<Mutex<FlowCounters>>,
    exchanges: Mutex<Exchanges>,
}

struct Table {
    entries: BTreeMap<FlowKey, Entry>,
    /// The starts of the previous and the current period.
    starts: [Instant; 2],
}

#[derive(Default)]
struct Entry {
    /// Shared with the [`Meter`] of each open connection.
    total: Arc<Mutex<FlowCounters>>,
    at_starts: [FlowCounters; 2],
    idle_periods: u32,
}

impl Flows {
    pub(super) fn new(now: Instant) -> Self {
        Self(Mutex::new(Table {
            entries: BTreeMap::new(),
            starts: [now; 2],
        }))
    }

    /// Counts a new connection.
    pub(super) fn connection(&self, mut key: FlowKey, is_established: bool) -> Meter {
        // Keys must differ in what is reported of them.
        match &mut key.peer {
            Peer::Pod { is_meshed, .. } => *is_meshed = false,
            Peer::Node(name) => name.clear(),
            Peer::Service(_) | Peer::External | Peer::Unknown => {}
        }
        let entries = &mut self.0.locked().entries;
        let named = || entries.keys().filter(|key| key.port != 0).count();
        if !entries.contains_key(&key) && named() >= FLOWS_MAX - OVERFLOWS {
            (key.peer, key.port) = (Peer::Unknown, 0);
        }
        let entry = entries.entry(key).or_default();
        entry.idle_periods = 0;
        let mut total = entry.total.locked();
        total.connections += 1;
        total.failed_connections += u64::from(!is_established);
        Meter {
            counters: Arc::clone(&entry.total),
            exchanges: Mutex::default(),
        }
    }

    pub(super) fn report(&self, own: &Peer, now: Instant) -> Vec<Flow> {
        let mut table = self.0.locked();
        if now - table.starts[1] >= PERIOD {
            table.starts = [table.starts[1], now];
            table.entries.retain(|_, entry| entry.start_period());
        }
        let recent = now - table.starts[0];
        table
            .entries
            .iter()
            .map(|(key, entry)| entry.flow(own, key, recent))
            .collect()
    }
}

impl Meter {
    pub(super) fn observe(&self, sender: Sender, bytes: &[u8], now: Instant) {
        let mut counters = self.counters.locked();
        match sender {
            Sender::Client => counters.request_bytes += bytes.len() as u64,
            Sender::Server => counters.response_bytes += bytes.len() as u64,
        }
        self.exchanges.locked().observe(sender, bytes, now, &mut counters);
    }
}

impl Entry {
    fn open(&self) -> u64 {
        Arc::strong_count(&self.total) as u64 - 1
    }

    /// False if the flow has been idle for too long.
    fn start_period(&mut self) -> bool {
        self.at_starts = [
            std::mem::take(&mut self.at_starts[1]),
            self.total.locked().clone(),
        ];
        self.idle_periods = if self.open() == 0 {
            self.idle_periods + 1
        } else {
            0
        };
        self.idle_periods <= IDLE_PERIODS_MAX
    }

    fn flow(&self, own: &Peer, key: &FlowKey, period: Duration) -> Flow {
        let (client, server) = match key.direction {
            Direction::Inbound => (&key.peer, own),
            Direction::Outbound => (own, &key.peer),
        };
        let total = self.total.locked().clone();
        let mut recent = total.clone();
        recent.combine(&self.at_starts[0], u64::saturating_sub);
        Flow {
            client: Some(client.into()),
            server: Some(server.into()),
            port: key.port.into(),
            mtls: key.is_mtls,
            inbound: key.direction == Direction::Inbound,
            open: self.open(),
            total: Some(total),
            recent: Some(recent),
            recent_millis: period.as_millis().try_into().unwrap_or(u32::MAX),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(port: u16) -> FlowKey {
        FlowKey {
            direction: Direction::Inbound,
            peer: Peer::External,
            port,
            is_mtls: false,
        }
    }

    #[test]
    fn excess_flows_are_counted_together() {
        let flows = Flows::new(Instant::now());
        (1..=1000).for_each(|port| drop(flows.connection(key(port), false)));
        let report = flows.report(&Peer::Unknown, Instant::now());
        assert!(report.len() <= FLOWS_MAX);
        let failed = report
            .into_iter()
            .map(|flow| flow.total.unwrap().failed_connections);
        assert_eq!(failed.sum::<u64>(), 1000);
    }

    #[test]
    fn traffic_stops_being_recent_and_idle_flows_expire() {
        let start = Instant::now();
        let flows = Flows::new(start);
        let _open = flows.connection(key(1), true);
        drop(flows.connection(key(2), true));
        let open_and_recent = |periods| -> Vec<_> {
            let report = flows.report(&Peer::Unknown, start + PERIOD * periods).into_iter();
            report
                .map(|flow| (flow.open, flow.recent.unwrap().connections))
                .collect()
        };
        assert_eq!(open_and_recent(1), [(1, 1), (0, 1)]);
        for periods in 2..=IDLE_PERIODS_MAX {
            assert_eq!(open_and_recent(periods), [(1, 0), (0, 0)]);
        }
        assert_eq!(open_and_recent(IDLE_PERIODS_MAX + 1), [(1, 0)]);
    }
}
