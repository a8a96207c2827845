//! Compares the kernel with the plan now and then, for changes that cause no notice. The result is the evidence for routes and rules.

use std::time::Duration;

use skep_net_kernel::{Difference, Notice};
use skep_observe_evidence::{Ledger, Part, Witness};

use super::{NetworkManager, node::explain};
use crate::network::timer::Timer;

const COMPARE_EVERY: Duration = Duration::from_secs(12);

/// Comparisons in a row with a difference that make a fault: the repair has failed, or another program undoes it.
const DIFFERENCES_MAX: u8 = 3;

/// The manager may wait 45 s for netd.
const EVIDENCE_WITHIN: Duration = Duration::from_secs(60);

/// The comparisons so far. They begin with the first rules.
#[derive(Default)]
pub(super) struct Comparisons {
    pub(super) timer: Timer,
    witness: Option<Witness>,
    in_a_row: u8,
    /// Why the last plan could not be applied.
    pub(super) failure: Option<String>,
}

impl Comparisons {
    /// Idempotent.
    pub(super) fn begin(&mut self, ledger: &Ledger) {
        if self.witness.is_none() {
            self.witness = Some(ledger.witness(Part::Routes, "", EVIDENCE_WITHIN));
            self.timer.set(COMPARE_EVERY);
        }
    }

    fn record(&mut self, difference: Option<String>) {
        self.timer.set(COMPARE_EVERY);
        self.in_a_row = difference.as_ref().map_or(0, |_| self.in_a_row.saturating_add(1));
        match (&self.witness, difference) {
            (Some(witness), Some(what)) if self.in_a_row >= DIFFERENCES_MAX => witness.fails(what),
            (Some(witness), None) => witness.works(),
            _ => {}
        }
    }
}

impl NetworkManager {
    /// Treats each difference as a notice, which the next reconciliation repairs.
    pub(super) async fn compare(&mut self) {
        if !self.has_rules {
            // The uplink may have changed since the node was prepared.
            self.is_prepared = false;
            let waits = || "they wait for a server to send the whole network".to_owned();
            let why = self.comparisons.failure.clone().unwrap_or_else(waits);
            return self.comparisons.record(Some(why));
        }
        let mut differences = match self.handles.network.dataplane.differences().await {
            Ok(differences) => differences,
            Err(error) => return self.comparisons.record(Some(explain(&error))),
        };
        differences.retain(|difference| self.is_wanted(difference));
        let first = differences.first().map(|first| &first.what);
        if let Some(what) = first.filter(|_| self.comparisons.in_a_row == 0) {
            tracing::warn!("{what}; repairing the pod network");
        }
        self.comparisons
            .record(first.map(|what| format!("{what}, again after each repair")));
        for difference in differences {
            self.handle_notice(difference.notice);
        }
    }

    /// False for the interface of a pod that has gone.
    fn is_wanted(&self, difference: &Difference) -> bool {
        let Notice::InterfaceGone(name) = &difference.notice else {
            return true;
        };
        self.members.values().any(|member| member.interface.name == *name)
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Time;

    use super::*;

    #[tokio::test]
    async fn a_difference_is_a_fault_once_two_repairs_have_not_helped() {
        let ledger = Ledger::default();
        let mut comparisons = Comparisons::default();
        comparisons.begin(&ledger);
        let play = |letter| {
            comparisons.record((letter == '-').then(|| "a route is missing".to_owned()));
            if ledger.evidence(Time::from_secs(0)).faults.is_empty() {
                '.'
            } else {
                'x'
            }
        };
        assert_eq!(String::from_iter("-+--+----+".chars().map(play)), ".......xx.");
    }
}
