//! The Node objects, and the rules by which the volume replica controller gives up a copy and begins another.
//!
//! A Node counts as ready while it exists, as if no lease ever expired. No server lags.

use skep_api::{CopyDisk, CopyObservation, VolumeReplication};
use skep_volume_replication::arbiter;

use super::{Bug, Event, NODES, World};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Nodes {
    registered: [bool; 2],
    /// The machine that is gone for good, with its disk.
    lost: Option<usize>,
}

impl World {
    /// Both nodes have reported a whole disk, before one of them was `lost`.
    pub(crate) fn with_nodes(bug: Option<Bug>, lost: Option<usize>) -> Self {
        let mut world = Self {
            nodes: Some(Nodes {
                registered: [true; 2],
                lost,
            }),
            ..Self::new(bug)
        };
        world.change(|log| {
            for (node, copy) in log.copies.iter_mut().enumerate() {
                copy.observed = observation(node, CopyDisk::UpToDate);
            }
        });
        world.apply(Event::Learn(0));
        world.apply(Event::Learn(1));
        if let Some(node) = lost {
            world.pair.cut_power(node);
            world.pair.sides[node].has_all_writes = false;
        }
        world
    }

    /// The nodes that are not lost.
    pub(super) fn machines(&self) -> impl Iterator<Item = usize> {
        let lost = self.nodes.and_then(|nodes| nodes.lost);
        (0..2).filter(move |node| Some(*node) != lost)
    }

    pub(super) fn node_events(&self) -> impl Iterator<Item = Event> {
        let events = self.machines().map(Event::Register).chain([Event::Reconcile]);
        events.filter(move |_| self.nodes.is_some())
    }

    pub(super) fn set_registered(&mut self, node: usize, is_registered: bool) {
        self.nodes.as_mut().unwrap().registered[node] = is_registered;
    }

    pub(super) fn reconcile(&mut self) {
        let nodes = self.nodes.unwrap();
        let bug = self.bug;
        self.change(|log| nodes.reconcile(log, bug));
    }
}

impl Nodes {
    fn reconcile(self, log: &mut VolumeReplication, bug: Option<Bug>) {
        let primary = usize::from(log.primary == NODES[1]);
        let other = 1 - primary;
        let is_whole = log
            .copy(NODES[primary])
            .is_some_and(|copy| copy.observed.disk == CopyDisk::UpToDate);
        let has_source = self.registered[primary] && is_whole;
        if self.registered[other] {
            if has_source || log.copies.len() == 1 {
                arbiter::rebuild_on(log, NODES[other]);
            }
        } else if bug == Some(Bug::DeletedNodeIsForgotten) {
            arbiter::forget(log, NODES[other]);
        } else if has_source {
            arbiter::retire_secondary(log);
            if bug == Some(Bug::OldReportIsASource) {
                log.copies[primary].observed.disk = CopyDisk::UpToDate;
            }
        }
    }
}

pub(super) fn observation(node: usize, disk: CopyDisk) -> CopyObservation {
    CopyObservation {
        address: NODES[node].to_owned(),
        disk,
        ..CopyObservation::default()
    }
}
