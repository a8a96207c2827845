//! Which program a machine runs, and how its upgrade stands. Programs are named by their SHA-256 in hexadecimal.
//!
//! The installed program and every later one read and write the same record: fields may be added, never changed.

use serde::{Deserialize, Serialize};
use skep_api::{MachineUpgrade, UpgradeStep};
use skep_proto::UpgradeOrder;

/// A power cut or a kill costs a start too, so a single one does not fail the trial.
const STARTS_MAX: u32 = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Record {
    /// The installed program that this record is valid for.
    pub installed: String,
    /// The last program that worked.
    pub current: String,
    /// The program that the upgrade of `report` has replaced.
    pub previous: Option<String>,
    pub staged: Option<Staged>,
    pub trial: Option<Trial>,
    /// From the first restart of an upgrade on; keeps the machine from repeating it.
    pub report: Option<MachineUpgrade>,
}

/// A downloaded program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Staged {
    pub image: String,
    pub program: String,
}

/// A program that becomes the current one once it has passed its trial.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Trial {
    pub program: String,
    pub is_rollback: bool,
    pub timeout_seconds: u32,
    pub min_ready_seconds: u32,
    pub starts: u32,
}

impl Record {
    pub(crate) fn new(installed: &str) -> Self {
        Self {
            installed: installed.to_owned(),
            current: installed.to_owned(),
            ..Self::default()
        }
    }

    /// A program that was installed after an upgrade wins over it.
    pub(crate) fn adopt(&mut self, installed: &str) {
        if self.installed != installed {
            let report = self.report.take().filter(|_| self.trial.is_none());
            *self = Self {
                report,
                staged: self.staged.take(),
                ..Self::new(installed)
            };
        }
    }

    /// The recorded step in the upgrade with this uid.
    pub(crate) fn step(&self, uid: &str) -> Option<UpgradeStep> {
        self.report
            .as_ref()
            .filter(|report| report.uid == uid)
            .map(|report| report.step)
    }

    pub(crate) fn set_report(&mut self, uid: &str, step: UpgradeStep, message: &str) {
        self.report = Some(MachineUpgrade {
            uid: uid.to_owned(),
            step,
            message: message.to_owned(),
        });
    }

    pub(crate) fn begin_trial(&mut self, order: &UpgradeOrder, program: &str) {
        self.trial = Some(Trial {
            program: program.to_owned(),
            is_rollback: self.step(&order.uid) == Some(UpgradeStep::Upgraded),
            timeout_seconds: order.ready_timeout_seconds,
            min_ready_seconds: order.min_ready_seconds,
            starts: 0,
        });
        self.set_report(&order.uid, UpgradeStep::Trying, "");
    }

    /// Counts a start of the program on trial, if it has one left.
    pub(crate) fn count_start(&mut self) {
        self.note_exit("it was interrupted");
        if let Some(trial) = &mut self.trial {
            trial.starts += 1;
        }
    }

    /// Fails the trial if the program has used its last start.
    pub(crate) fn note_exit(&mut self, how: &str) {
        if self
            .trial
            .as_ref()
            .is_some_and(|trial| trial.starts >= STARTS_MAX)
        {
            self.fail_trial(&format!("ended {STARTS_MAX} times before it was ready; {how}"));
        }
    }

    pub(crate) fn pass_trial(&mut self) {
        let Some(trial) = self.trial.take() else { return };
        let replaced = std::mem::replace(&mut self.current, trial.program);
        self.previous = (!trial.is_rollback).then_some(replaced);
        self.conclude(
            if trial.is_rollback {
                UpgradeStep::Reverted
            } else {
                UpgradeStep::Upgraded
            },
            String::new(),
        );
    }

    /// `why` continues "the new program".
    pub(crate) fn fail_trial(&mut self, why: &str) {
        if let Some(trial) = self.trial.take() {
            let which = if trial.is_rollback { "previous" } else { "new" };
            self.conclude(UpgradeStep::Failed, format!("the {which} program {why}"));
        }
    }

    /// Gives up a current program that no longer starts.
    pub(crate) fn fall_back(&mut self, why: &str) {
        self.current = self.previous.take().unwrap_or_else(|| self.installed.clone());
        self.conclude(
            UpgradeStep::Failed,
            format!("the upgraded program cannot start: {why}"),
        );
    }

    fn conclude(&mut self, step: UpgradeStep, message: String) {
        self.staged = None;
        if let Some(report) = &mut self.report {
            (report.step, report.message) = (step, message);
        }
    }

    pub(crate) fn uses(&self, program: &str) -> bool {
        // The service may have been installed from a stored program.
        self.installed == program
            || self.current == program
            || self.previous.as_deref() == Some(program)
            || self
                .staged
                .as_ref()
                .is_some_and(|staged| staged.program == program)
            || self.trial.as_ref().is_some_and(|trial| trial.program == program)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Begins the upgrade whose uid is the program's name.
    fn try_program(record: &mut Record, program: &str) {
        record.begin_trial(
            &UpgradeOrder {
                uid: program.to_owned(),
                ..UpgradeOrder::default()
            },
            program,
        );
    }

    fn upgraded_to(programs: &[&str]) -> Record {
        let mut record = Record::new("v1");
        for program in programs {
            try_program(&mut record, program);
            record.pass_trial();
        }
        record
    }

    #[test]
    fn two_failures_in_a_row_leave_the_last_program_that_worked() {
        let mut record = upgraded_to(&["v2"]);
        for broken in ["v3", "v4"] {
            try_program(&mut record, broken);
            record.fail_trial("crashed");
            assert_eq!(
                (&*record.current, record.step(broken)),
                ("v2", Some(UpgradeStep::Failed))
            );
            assert!(!record.uses(broken));
        }
    }

    #[test]
    fn a_trial_survives_two_power_cuts_but_not_three() {
        let mut record = Record::new("v1");
        try_program(&mut record, "v2");
        for _ in 0..STARTS_MAX {
            record.count_start();
        }
        assert_eq!(record.step("v2"), Some(UpgradeStep::Trying));
        record.count_start();
        assert_eq!(
            (record.step("v2"), record.trial),
            (Some(UpgradeStep::Failed), None)
        );
    }

    #[test]
    fn a_later_package_wins_and_the_upgrade_stays_done() {
        let mut record = upgraded_to(&["v2"]);
        record.adopt("v1");
        assert_eq!(record.current, "v2");
        record.adopt("v3");
        assert_eq!(
            (&*record.current, record.step("v2")),
            ("v3", Some(UpgradeStep::Upgraded))
        );
    }

    #[test]
    fn damaged_programs_fall_back_as_far_as_the_installed_one() {
        let mut record = upgraded_to(&["v2", "v3"]);
        for expected in ["v2", "v1"] {
            record.fall_back("damaged");
            assert_eq!(record.current, expected);
        }
    }
}
