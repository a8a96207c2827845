//! Enters the faults of the paths to other nodes in the ledger. A good path has no entry: a cluster may have a thousand.

use std::{collections::BTreeMap, time::Duration};

use skep_net_plan::liveness::PathFault;
use skep_observe_evidence::{Ledger, Part, Witness};

/// By the other node's name.
#[derive(Default)]
pub(super) struct PathFaults(BTreeMap<String, (PathFault, Witness)>);

impl PathFaults {
    /// Replaces the faults. `mtu` is the size of the large probes.
    pub(super) fn set(&mut self, ledger: &Ledger, faults: BTreeMap<String, PathFault>, mtu: u32) {
        let ended = self
            .0
            .extract_if(.., |node, (fault, _)| faults.get(node) != Some(fault));
        for (node, (_, witness)) in ended {
            if !faults.contains_key(&node) {
                witness.works();
            }
        }
        for (node, fault) in faults {
            self.0.entry(node).or_insert_with_key(|node| {
                let (part, why) = describe(fault, mtu);
                let witness = ledger.witness(part, node, Duration::MAX);
                witness.fails(why);
                (fault, witness)
            });
        }
    }
}

fn describe(fault: PathFault, mtu: u32) -> (Part, String) {
    match fault {
        PathFault::Silent => (Part::Peer, "it answers no pings over the pod network".to_owned()),
        PathFault::Lossy => (
            Part::Peer,
            "a tenth or more of the pings over the pod network are lost".to_owned(),
        ),
        PathFault::Narrow => (
            Part::PathMtu,
            format!("packets of {mtu} bytes, the pods' MTU, are lost, while small ones arrive"),
        ),
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Time;

    use super::*;

    #[test]
    fn a_fault_is_named_after_the_other_node_and_ends_with_its_cause() {
        let ledger = Ledger::default();
        let mut paths = PathFaults::default();
        let mut set = |fault: Option<PathFault>| {
            paths.set(
                &ledger,
                fault.map(|fault| ("m2".to_owned(), fault)).into_iter().collect(),
                1450,
            );
            let faults = ledger.evidence(Time::from_secs(0)).faults;
            Vec::from_iter(faults.into_iter().map(|fault| (fault.part(), fault.name)))
        };
        assert_eq!(set(Some(PathFault::Narrow)), [(Part::PathMtu, "m2".to_owned())]);
        assert_eq!(set(Some(PathFault::Silent)), [(Part::Peer, "m2".to_owned())]);
        assert_eq!(set(None), []);
    }
}
