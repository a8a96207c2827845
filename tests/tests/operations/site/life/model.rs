//! The user's model of a site, built only from the results of commands.

use std::{collections::BTreeMap, path::Path, process::Command};

use skep_tests::{Outcome, Site, kubernetes::in_repository};

use super::operations::Step;
use crate::site::{
    apps::{Flavour, Release},
    found,
};

pub(super) struct Life {
    pub site: Site,
    /// The members of the cluster.
    pub machines: BTreeMap<u8, Machine>,
    /// By namespace.
    pub apps: BTreeMap<String, App>,
    /// The applications at the time of each backup that was reported as made and checked, by its name.
    pub backups: BTreeMap<String, BTreeMap<String, App>>,
    /// The last release of each application that is pulled from Git.
    pub commits: BTreeMap<String, Release>,
    /// True once a backup has reported damage.
    pub is_damaged: bool,
    pub installed: Installed,
    /// Numbers rows, versions and applications.
    pub counter: u32,
    pub violations: Vec<Violation>,
}

/// The program on the machines' `PATH`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Installed {
    Released,
    /// `skep upgrade` has replaced the daemons. The command and the launcher are still the released ones.
    ReleasedAndUpgraded,
    UnderTest,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Machine {
    pub is_server: bool,
    pub is_alive: bool,
}

#[derive(Clone, Debug)]
pub(super) struct App {
    pub flavour: Flavour,
    pub release: Release,
    /// The rows whose writes were acknowledged, and whose loss nobody has agreed to.
    pub rows: Vec<u32>,
    pub state: AppState,
    /// Where `skep get pods` has last shown it.
    pub machine: u8,
    /// The user has set the policy `Retain` on its volume.
    pub is_retained: bool,
    /// Its rollouts are paused, or its claim is larger than in its manifest; the application takes no updates.
    pub is_frozen: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AppState {
    Serving,
    /// A command on it has failed, or its node is drained.
    Impaired,
    /// The disk with its data is gone.
    Lost,
}

#[derive(Debug)]
pub(super) struct Violation {
    pub promise: Promise,
    #[expect(dead_code, reason = "it is read in the test's failure")]
    detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Promise {
    SuccessHasHappened,
    /// A documented command works on a site where nothing is wrong.
    CommandsWork,
    RowsStay,
    /// No row is written to two histories unnoticed.
    OneHistory,
    GoodBackupsRestore,
    MajorityTakesWrites,
    TroubleIsNotGreen,
    UpgradesKeepPods,
}

impl Life {
    /// Begins on the released program, or else on the one under test.
    pub(super) fn begin(released: Option<&Path>) -> Self {
        let site = Site::new();
        if let Some(program) = released {
            site.install(program);
        }
        let site = found(site);
        // An empty repository whose key has scrypt's N = 128. One made by `restic init` costs half a second at each run of restic.
        let repository = in_repository("tests/tests/operations/site/life/repository");
        let copied = Command::new("cp")
            .arg("-rT")
            .arg(repository)
            .arg(site.shared("backup"))
            .status();
        assert!(copied.expect("cp is installed").success());
        Self {
            site,
            machines: [(
                1,
                Machine {
                    is_server: true,
                    is_alive: true,
                },
            )]
            .into(),
            apps: BTreeMap::new(),
            backups: BTreeMap::new(),
            commits: BTreeMap::new(),
            is_damaged: false,
            installed: released.map_or(Installed::UnderTest, |_| Installed::Released),
            counter: 0,
            violations: Vec::new(),
        }
    }

    /// The machine on which the user types.
    pub(super) fn workstation(&self) -> u8 {
        let server = self
            .machines
            .iter()
            .find(|(_, machine)| machine.is_server && machine.is_alive);
        *server.expect("a server lives").0
    }

    pub(super) fn run(&self, commands: &str) -> Outcome {
        self.site.run(self.workstation(), commands)
    }

    /// In an interrupted step, the commands are first killed halfway, and then repeated.
    pub(super) fn run_step(&self, step: Step, commands: &str) -> Outcome {
        if let Some(delay) = step.killed_after {
            let first = self.run(&format!(
                "cat >/run/step <<'KILLED'\n{commands}\nKILLED\ntimeout -s KILL {} bash -e /run/step",
                delay.as_secs_f32()
            ));
            if first.code == 0 {
                return first;
            }
        }
        self.run(commands)
    }

    pub(super) fn next_number(&mut self) -> u32 {
        self.counter += 1;
        self.counter
    }

    pub(super) fn app(&mut self, name: &str) -> &mut App {
        self.apps.get_mut(name).expect("it is installed")
    }

    /// True if the user knows of nothing that is wrong.
    pub(super) fn is_healthy(&self) -> bool {
        self.machines.values().all(|machine| machine.is_alive)
            && self.apps.values().all(|app| app.state == AppState::Serving)
    }

    pub(super) fn violate(&mut self, promise: Promise, detail: String) {
        self.site
            .note(&format!("BROKEN: {promise:?}: {}", detail.replace('\n', " ")));
        self.violations.push(Violation { promise, detail });
    }

    /// True if it has succeeded. A failure on a site that is well breaks a promise.
    pub(super) fn expect_success(&mut self, outcome: &Outcome) -> bool {
        if outcome.code != 0 && self.is_healthy() {
            self.violate(Promise::CommandsWork, outcome.stderr.clone());
        }
        outcome.code == 0
    }

    /// Deletes an application with its data, which the user agrees to lose.
    pub(super) fn remove(&mut self, name: &str) {
        let Some(app) = self.apps.remove(name) else { return };
        if app.flavour.is_stack() && app.state == AppState::Serving {
            self.run(&format!("timeout 40 skep stack rm --volumes {name}"));
        }
        self.run(&format!(
            "skep delete namespace {name} --ignore-not-found --timeout 20s"
        ));
        if self
            .machines
            .get(&app.machine)
            .is_some_and(|machine| machine.is_alive)
        {
            self.site.run(app.machine, &format!("rm -rf {name}"));
        }
    }
}

/// The candidate at `choice` modulo their count; `None` without candidates.
pub(super) fn pick<T>(candidates: impl IntoIterator<Item = T>, choice: usize) -> Option<T> {
    let all = Vec::from_iter(candidates);
    let index = choice.checked_rem(all.len())?;
    all.into_iter().nth(index)
}
