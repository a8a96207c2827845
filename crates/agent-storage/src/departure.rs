//! When and how a copy of a replicated volume goes down with its node. Pure.

use std::collections::BTreeSet;

use skep_api::VolumeReplication;
use skep_volume_replication::{Action, Device, Link};
use tokio::time::Instant;

/// The terms on which the node's copies go down.
#[derive(Clone, Debug)]
pub(super) struct Departure {
    pub(super) node: String,
    /// The nodes that are known to stay up; empty without a quorum.
    pub(super) staying: BTreeSet<String>,
    /// The end of the wait for a decision of the servers.
    pub(super) decided_by: Instant,
    /// The end of the wait for a primary that may be stopping its own pods.
    pub(super) demoted_by: Instant,
}

impl Departure {
    /// The next action towards taking the device down; `None` while the copy has to follow its usual rules.
    pub(super) fn action(
        &self,
        record: Option<&VolumeReplication>,
        device: Device,
        now: Instant,
    ) -> Option<Action> {
        let is_peer_primary = matches!(
            device.link,
            Link::Up {
                is_peer_primary: true,
                ..
            }
        );
        let waits = if is_peer_primary {
            // A primary that loses its peer freezes until a quorum lets it go on.
            now < self.demoted_by && !record.is_some_and(|record| self.peer_stays(record))
        } else {
            let hands_over = device.link.is_up() && record.is_some_and(|record| self.has_successor(record));
            now < self.decided_by && (hands_over || device.is_frozen)
        };
        match device {
            _ if waits => None,
            Device { is_frozen: true, .. } => Some(Action::Abandon),
            Device { is_primary: true, .. } => Some(Action::Demote),
            _ => Some(Action::Down),
        }
    }

    /// True if both copies are current, and the other one's node stays up.
    pub(super) fn has_successor(&self, record: &VolumeReplication) -> bool {
        record.is_redundant() && record.active().any(|copy| copy.node == self.node) && self.peer_stays(record)
    }

    fn peer_stays(&self, record: &VolumeReplication) -> bool {
        record
            .peer_of(&self.node)
            .is_some_and(|peer| self.staying.contains(&peer.node))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use skep_api::CopyState;
    use skep_volume_replication::arbiter;

    use super::*;

    /// The actions of a node at once and after all waits, while `a` is the primary and `b` is in step.
    fn actions(node: &str, staying: Option<&str>) -> [Option<Action>; 2] {
        let mut record = VolumeReplication::new("a");
        arbiter::rebuild_on(&mut record, "b");
        record.copies[1].state = CopyState::Current;
        let now = Instant::now();
        let later = now + Duration::from_secs(1);
        let departure = Departure {
            node: node.to_owned(),
            staying: staying.into_iter().map(str::to_owned).collect(),
            decided_by: later,
            demoted_by: later,
        };
        let device = Device {
            is_primary: node == "a",
            link: Link::Up {
                is_synced: true,
                is_peer_primary: node == "b",
            },
            ..Device::default()
        };
        [now, later].map(|at| departure.action(Some(&record), device, at))
    }

    #[test]
    fn a_primary_waits_for_a_handover_only_if_its_peer_stays() {
        assert_eq!(actions("a", Some("b")), [None, Some(Action::Demote)]);
        assert_eq!(actions("a", None), [Some(Action::Demote); 2]);
    }

    #[test]
    fn a_secondary_outlasts_a_primary_that_could_not_go_on_alone() {
        assert_eq!(actions("b", None), [None, Some(Action::Down)]);
        assert_eq!(actions("b", Some("a")), [Some(Action::Down); 2]);
    }
}
