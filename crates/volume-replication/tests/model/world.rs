//! The log, two agents and their devices, and everything that can happen to them next.

mod nodes;

use std::fmt;

use skep_api::{CopyDisk, CopyState, Handover, VolumeReplication};
use skep_volume_replication::{Action, Observed, Replica, Report, Request, Stored, arbiter};

use self::nodes::Nodes;
use crate::drbd::Pair;

const NODES: [&str; 2] = ["a", "b"];

/// The most records by which a server lags.
const LAG_MAX: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct World {
    /// The records that servers may still hold; the last one is the log's.
    records: Vec<VolumeReplication>,
    agents: [Agent; 2],
    /// Reports on their way, which outlive their sender.
    reports: Vec<(usize, Report)>,
    pair: Pair,
    /// Counts the agents' processes, for their tokens.
    starts: u64,
    bug: Option<Bug>,
    /// Without them, no controller runs and no disk is reported, which saves states.
    nodes: Option<Nodes>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Agent {
    replica: Replica,
    record: VolumeReplication,
    stored: Stored,
    /// Decided, and not yet carried out.
    action: Option<Action>,
    /// The epoch of the last request, if that was `Synced`.
    synced_in: Option<i64>,
}

/// A fault put into the rules, which the checks have to notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Bug {
    LateRequestsCount,
    OutdatedCopyMayClaim,
    PrimaryResumesIfPeerIsOutdated,
    SyncedBeforeResyncHasEnded,
    RestartedSecondaryTakesOver,
    UnflushedPrimaryLeads,
    DeletedNodeIsForgotten,
    OldReportIsASource,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// An agent observes its device and decides, before or after the timeout for its peer.
    Decide(usize, bool),
    Act(usize),
    /// An agent receives the log's record.
    Learn(usize),
    Deliver(usize),
    Write(usize),
    Flush(usize),
    Notice(usize),
    Handshake,
    EndResync,
    /// An agent creates its Node again.
    Register(usize),
    /// The controller of the copies runs.
    Reconcile,
    Fault(Fault),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    BreakLink,
    CutPower(usize),
    /// The new process reads first from a server that lags by so many records.
    RestartAgent(usize, usize),
    Handover(Handover),
    DeleteNode(usize),
}

impl World {
    pub(crate) fn new(bug: Option<Bug>) -> Self {
        let mut record = VolumeReplication::new(NODES[0]);
        arbiter::rebuild_on(&mut record, NODES[1]);
        record.copies[1].state = CopyState::Current;
        Self {
            agents: NODES.map(|node| Agent {
                replica: Replica::new(node, 0),
                record: record.clone(),
                stored: Stored::default(),
                action: None,
                synced_in: None,
            }),
            records: vec![record],
            reports: Vec::new(),
            pair: Pair::synced(),
            starts: 0,
            bug,
            nodes: None,
        }
    }

    pub(crate) fn log(&self) -> &VolumeReplication {
        self.records.last().unwrap()
    }

    /// The events that are no faults.
    pub(crate) fn progress(&self) -> Vec<Event> {
        use Event::{Act, Decide, Deliver, EndResync, Flush, Handshake, Learn, Notice, Write};
        let of_node = |n| {
            [
                Learn(n),
                Decide(n, false),
                Decide(n, true),
                Act(n),
                Write(n),
                Flush(n),
                Notice(n),
            ]
        };
        let deliveries = (0..self.reports.len()).map(Deliver);
        deliveries
            .chain(self.machines().flat_map(of_node))
            .chain([Handshake, EndResync])
            .chain(self.node_events())
            .collect()
    }

    pub(crate) fn faults() -> Vec<Event> {
        use Fault::{BreakLink, CutPower, RestartAgent};
        let of_node = |n| {
            [
                CutPower(n),
                RestartAgent(n, 0),
                RestartAgent(n, 1),
                RestartAgent(n, LAG_MAX),
            ]
        };
        let handovers = [Handover::None, Handover::Planned, Handover::Urgent].map(Fault::Handover);
        let all = (0..2).flat_map(of_node).chain(handovers).chain([BreakLink]);
        all.map(Event::Fault).collect()
    }

    pub(crate) fn apply(&mut self, event: Event) {
        match event {
            Event::Decide(node, is_peer_overdue) => self.decide(node, is_peer_overdue),
            Event::Act(node) => {
                if let Some(action) = self.agents[node].action.take() {
                    self.pair.run(node, action);
                }
            }
            Event::Learn(node) => self.agents[node].record = self.log().clone(),
            Event::Deliver(index) if index < self.reports.len() => self.deliver(index),
            Event::Write(node) if self.pair.can_write(node) => self.pair.write(node),
            Event::Deliver(_) | Event::Write(_) => {}
            Event::Flush(node) => self.pair.sides[node].is_unflushed = false,
            Event::Notice(node) => self.pair.notice(node),
            Event::Handshake => self.pair.handshake(),
            Event::EndResync => self.pair.end_resync(),
            Event::Register(node) => self.set_registered(node, true),
            Event::Reconcile => self.reconcile(),
            Event::Fault(Fault::DeleteNode(node)) => self.set_registered(node, false),
            Event::Fault(Fault::BreakLink) => self.pair.is_connected = false,
            Event::Fault(Fault::CutPower(node)) => {
                self.pair.cut_power(node);
                self.restart(node, 0);
            }
            Event::Fault(Fault::RestartAgent(node, lag)) => self.restart(node, lag),
            Event::Fault(Fault::Handover(handover)) => self.change(|log| arbiter::hand_over(log, handover)),
        }
    }

    /// The broken promise, if there is one.
    pub(crate) fn violation(&self) -> Option<&'static str> {
        let writers: Vec<usize> = (0..2).filter(|node| self.pair.can_write(*node)).collect();
        let has_all = |node: usize| self.pair.sides[node].has_all_writes;
        match writers[..] {
            [_, _] => Some("two writers"),
            [node] if !has_all(node) => Some("the writer lacks an acknowledged write"),
            _ if !has_all(0) && !has_all(1) => Some("an acknowledged write is on neither copy"),
            _ => None,
        }
    }

    /// True if the log's primary can write, and both copies are current.
    pub(crate) fn is_healthy(&self) -> bool {
        let primary = usize::from(self.log().primary == NODES[1]);
        self.log().is_redundant() && self.pair.can_write(primary) && self.pair.is_connected
    }

    fn decide(&mut self, node: usize, is_peer_overdue: bool) {
        let agent = &mut self.agents[node];
        if agent.action.is_some() {
            return;
        }
        let own = agent.record.copy(NODES[node]);
        let is_new = self.nodes.is_some()
            && own.is_some_and(|own| own.observed == skep_api::CopyObservation::default());
        let mut observed = Observed {
            device: self.pair.sides[node].device,
            stored: Some(agent.stored),
            can_connect: true,
            is_peer_overdue,
            // The worst case: the files of a copy that was begun anew count as refused, whether the peer lives or not.
            is_refused: is_new && self.pair.sides[node].device.is_none(),
            ..Observed::default()
        };
        if let (Some(Bug::RestartedSecondaryTakesOver), Some(device)) = (self.bug, &mut observed.device)
            && device.disk == CopyDisk::Consistent
        {
            device.disk = CopyDisk::UpToDate;
        }
        let before = agent.replica.clone();
        let mut step = agent.replica.step(Some(&agent.record), &observed);
        if let Some(request) = &step.request {
            let synced_in = (*request == Request::Synced).then_some(agent.record.epoch);
            // Changing the token again before it is used would make the number of states infinite, and nothing else.
            if std::mem::replace(&mut agent.synced_in, synced_in) == synced_in {
                agent.replica = before;
            }
        }
        let device = observed.device.unwrap_or_default();
        let is_alone = agent.record.primary == NODES[node] && !agent.record.is_redundant();
        match self.bug {
            Some(Bug::PrimaryResumesIfPeerIsOutdated) if is_alone && device.is_frozen => {
                step.action = Some(Action::Resume);
            }
            Some(Bug::SyncedBeforeResyncHasEnded) if is_alone && device.link.is_up() => {
                step.request = Some(Request::Synced);
            }
            _ => {}
        }
        (agent.action, agent.stored) = (step.action, step.store.unwrap_or(agent.stored));
        agent.stored.is_flushed |= self.bug == Some(Bug::UnflushedPrimaryLeads);
        let report = Report {
            epoch: agent.record.epoch,
            request: step.request,
            observed: self
                .nodes
                .map_or_default(|_| nodes::observation(node, device.disk)),
        };
        let is_newer = agent
            .record
            .copy(NODES[node])
            .is_some_and(|own| own.observed != report.observed);
        if report.request.is_some() || is_newer {
            self.send(node, report);
        }
    }

    /// A repeated report adds nothing.
    fn send(&mut self, node: usize, report: Report) {
        let sent = (node, report);
        if !self.reports.contains(&sent) {
            self.reports.push(sent);
        }
        self.reports.sort_by_key(|(node, report)| (*node, report.epoch));
        self.drop_late_reports();
    }

    /// The arbiter ignores them, as a test of its own shows.
    fn drop_late_reports(&mut self) {
        let epoch = self.log().epoch;
        let bug = self.bug;
        let is_late = |report: &Report| report.epoch < epoch;
        self.reports.retain(|(_, report)| match (bug, &report.request) {
            (Some(Bug::LateRequestsCount), Some(Request::Synced)) => true,
            (Some(Bug::OutdatedCopyMayClaim), Some(Request::Claim(_))) => true,
            _ => !is_late(report),
        });
    }

    fn deliver(&mut self, index: usize) {
        let (node, mut report) = self.reports.remove(index);
        let bug = self.bug;
        self.change(|log| {
            match (bug, &report.request) {
                (Some(Bug::LateRequestsCount), _) => report.epoch = log.epoch,
                (Some(Bug::OutdatedCopyMayClaim), Some(Request::Claim(_))) => {
                    (log.copies[node].state, report.epoch) = (CopyState::Current, log.epoch);
                }
                _ => {}
            }
            arbiter::receive(log, NODES[node], report);
        });
    }

    fn change(&mut self, change: impl FnOnce(&mut VolumeReplication)) {
        let mut record = self.log().clone();
        change(&mut record);
        if record != *self.log() {
            let lag = if self.nodes.is_some() { 0 } else { LAG_MAX };
            self.records.push(record);
            self.records.drain(..self.records.len().saturating_sub(lag + 1));
            self.drop_late_reports();
        }
    }

    fn restart(&mut self, node: usize, lag: usize) {
        self.starts += 1;
        let agent = &mut self.agents[node];
        agent.replica = Replica::new(NODES[node], self.starts << 32);
        agent.record = self.records[self.records.len().saturating_sub(lag + 1)].clone();
        (agent.action, agent.synced_in) = (None, None);
    }
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let log = self.log();
        write!(
            f,
            "primary {} in {}, redundant: {}",
            log.primary,
            log.epoch,
            log.is_redundant()
        )?;
        for (agent, side) in self.agents.iter().zip(&self.pair.sides) {
            write!(f, "\n    in {}, {:?}; {side:?}", agent.record.epoch, agent.action)?;
        }
        Ok(())
    }
}
