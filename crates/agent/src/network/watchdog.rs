//! The watchdog of a child process, and the child's evidence.
//!
//! `skep netd` and `skep ingress` check themselves, and report the result every few seconds. Only the children that this agent has
//! started are watched, so both sides are of one release.

use std::time::Duration;

use skep_observe_evidence::{Ledger, Part, Witness};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

const TICK: Duration = Duration::from_secs(5);

/// Ticks without a report after which a child hangs. They are counted, so that a pause of the whole machine is only one.
const SILENT_TICKS_MAX: u8 = 5;

/// Failed checks in a row that make a fault.
const FAILED_CHECKS_MAX: u8 = 3;

/// Longer than the ticks take: silence means that the supervisor itself is stuck.
const EVIDENCE_WITHIN: Duration = Duration::from_secs(45);

/// Watches one child after the other. Dropping it takes the part off the ledger.
pub(super) struct Watchdog {
    witness: Witness,
    tick: Interval,
    silent_ticks: u8,
    failed_checks: u8,
}

impl Watchdog {
    /// The failure message for a child that [hangs](Self::hung).
    pub(super) const HUNG: &str = "has stopped answering, and was killed";

    pub(super) fn new(ledger: &Ledger, part: Part) -> Self {
        let mut tick = interval_at(Instant::now() + TICK, TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            witness: ledger.witness(part, "", EVIDENCE_WITHIN),
            tick,
            silent_ticks: 0,
            failed_checks: 0,
        }
    }

    /// Gives a new child, or one whose report may have been dropped, the full time.
    pub(super) fn reset(&mut self) {
        self.silent_ticks = 0;
        self.tick.reset();
    }

    /// Takes in the result of the child's own check. A child that reports failures is not replaced: their cause is outside it.
    pub(super) fn checked(&mut self, result: Result<(), String>) {
        self.reset();
        let Err(why) = result else {
            self.failed_checks = 0;
            return self.witness.works();
        };
        self.failed_checks = self.failed_checks.saturating_add(1);
        if self.failed_checks >= FAILED_CHECKS_MAX {
            self.witness.fails(why);
        }
    }

    /// The child is gone. That is a fault until the next one passes a check.
    pub(super) fn lost(&self, how: &str) {
        self.witness.fails(format_args!("it {how}"));
    }

    /// Returns when the child has been silent for too long. Cancel-safe.
    pub(super) async fn hung(&mut self) {
        while self.silent_ticks < SILENT_TICKS_MAX {
            self.tick.tick().await;
            self.silent_ticks += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Time;
    use tokio::time::{advance, timeout};

    use super::*;

    fn faults(ledger: &Ledger) -> Vec<String> {
        let faults = ledger.evidence(Time::from_secs(0)).faults;
        faults.into_iter().map(|fault| fault.why).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_child_hangs_after_its_last_report_and_is_a_fault_until_the_next_one_works() {
        let ledger = Ledger::default();
        let mut watchdog = Watchdog::new(&ledger, Part::Netd);
        for _ in 0..10 {
            assert!(timeout(Duration::from_secs(20), watchdog.hung()).await.is_err());
            watchdog.checked(Ok(()));
        }
        let last = Instant::now();
        watchdog.hung().await;
        assert_eq!(last.elapsed().as_secs(), 25);
        watchdog.lost(Watchdog::HUNG);
        watchdog.reset();
        assert_eq!(faults(&ledger), ["it has stopped answering, and was killed"]);
        watchdog.checked(Ok(()));
        assert!(faults(&ledger).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_the_machine_kills_no_child() {
        let mut watchdog = Watchdog::new(&Ledger::default(), Part::Netd);
        advance(Duration::from_secs(3600)).await;
        assert!(timeout(2 * TICK, watchdog.hung()).await.is_err());
    }

    #[tokio::test]
    async fn three_failed_checks_in_a_row_are_a_fault() {
        let ledger = Ledger::default();
        let mut watchdog = Watchdog::new(&ledger, Part::Proxy);
        let play = |letter| {
            watchdog.checked(if letter == '+' {
                Ok(())
            } else {
                Err("no".to_owned())
            });
            if faults(&ledger).is_empty() { '.' } else { 'x' }
        };
        assert_eq!(String::from_iter("--+----+".chars().map(play)), ".....xx.");
    }
}
