//! Operations on applications and backups. An operation without a target does nothing, so any subsequence of a life is valid.

use std::time::Duration;

use super::model::{App, AppState, Life, Promise, pick};
use crate::site::{
    apps::{Flavour, Release},
    schedule,
};

#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub operation: Operation,
    /// Choose its application, machine or flavour.
    pub choices: [usize; 2],
    pub killed_after: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Install,
    Update,
    BreakAndRollBack,
    Rename,
    PauseRollouts,
    Remove,
    Expand,
    Retain,
    Move,
    DeleteClaimInUse,
    BackUp,
    Damage,
    Restore,
    RemoveAndRestore,
    AddNode,
    AddServer,
    Drain,
    CutPower,
    Reboot,
    Lose,
    Reinstall,
    RemoveDead,
    Leave,
    OperateStack,
    UpdateImage,
    InstallRecentApi,
    Upgrade,
    /// A cell of the matrix.
    Fail,
    /// A machine starts from an older image, until its user notices.
    Revert,
}

impl Operation {
    pub(super) const WEIGHTS: [(Self, usize); 29] = [
        (Self::Install, 3),
        (Self::Update, 4),
        (Self::BreakAndRollBack, 2),
        (Self::Rename, 2),
        (Self::PauseRollouts, 2),
        (Self::Remove, 1),
        (Self::Expand, 1),
        (Self::Retain, 3),
        (Self::Move, 4),
        (Self::DeleteClaimInUse, 2),
        (Self::BackUp, 4),
        (Self::Damage, 1),
        (Self::Restore, 4),
        (Self::RemoveAndRestore, 4),
        (Self::AddNode, 2),
        (Self::AddServer, 2),
        (Self::Drain, 1),
        (Self::CutPower, 1),
        (Self::Reboot, 2),
        (Self::Lose, 2),
        (Self::Reinstall, 1),
        (Self::RemoveDead, 3),
        (Self::Leave, 2),
        (Self::OperateStack, 4),
        (Self::UpdateImage, 3),
        (Self::InstallRecentApi, 2),
        (Self::Upgrade, 1),
        (Self::Fail, 3),
        (Self::Revert, 3),
    ];

    fn fits(self, app: &App) -> bool {
        let has_plain_claim = !app.flavour.is_stack();
        app.state == AppState::Serving
            && match self {
                Self::Update | Self::BreakAndRollBack => !app.is_frozen,
                Self::Rename => {
                    !app.is_frozen && matches!(app.flavour, Flavour::Bundle | Flavour::Git | Flavour::Root)
                }
                Self::PauseRollouts | Self::Expand => {
                    has_plain_claim && !app.flavour.is_pulled() && !app.is_frozen
                }
                Self::Retain | Self::Move | Self::DeleteClaimInUse => has_plain_claim,
                Self::OperateStack | Self::UpdateImage => app.flavour.is_stack(),
                _ => true,
            }
    }
}

impl Life {
    pub(super) fn perform(&mut self, step: Step) {
        use Operation as Op;
        match step.operation {
            Op::Install | Op::InstallRecentApi => self.install(step),
            Op::Upgrade => self.upgrade(step),
            Op::BackUp => self.back_up(step),
            Op::Damage => self.damage(step),
            Op::Restore => self.restore(step, None),
            Op::AddNode | Op::AddServer => self.add_machine(step.operation == Op::AddServer),
            Op::Drain | Op::CutPower | Op::Reboot | Op::Lose | Op::Reinstall | Op::Leave => {
                self.change_machine(step);
            }
            Op::Fail => self.fail_part(step),
            Op::Revert => self.revert(step),
            Op::RemoveDead => self.remove_dead(step),
            operation => {
                let names = self
                    .apps
                    .iter()
                    .filter(|(_, app)| operation.fits(app))
                    .map(|(name, _)| name.clone());
                if let Some(name) = pick(names, step.choices[0]) {
                    self.change_app(step, &name);
                }
            }
        }
    }

    fn install(&mut self, step: Step) {
        let name = format!("app{}", self.next_number());
        let release = Release {
            uses_recent_api: step.operation == Operation::InstallRecentApi,
            ..Release::default()
        };
        if release.uses_recent_api {
            self.name_sensor();
        }
        // The other flavours cannot bring their own namespace.
        let flavours: &[Flavour] = if release.uses_recent_api {
            &[Flavour::Bundle, Flavour::Manifest]
        } else {
            &Flavour::ALL
        };
        let flavour = match flavours[step.choices[0] % flavours.len()] {
            Flavour::Git if step.choices[1] % 2 == 1 => Flavour::Root,
            flavour => flavour,
        };
        let app = App {
            flavour,
            release,
            rows: Vec::new(),
            state: AppState::Serving,
            machine: 0,
            is_retained: false,
            is_frozen: false,
        };
        self.apps.insert(name.clone(), app);
        self.release(step, &name, release);
    }

    /// The user gives up on an application whose release fails.
    fn release(&mut self, mut step: Step, name: &str, release: Release) {
        let flavour = self.app(name).flavour;
        // Helm itself refuses to go on after it was killed.
        step.killed_after.take_if(|_| flavour == Flavour::Chart);
        if self.expect_success(&self.run_step(step, &flavour.install(name, release))) {
            self.app(name).release = release;
            self.commits
                .extend(flavour.is_pulled().then(|| (name.to_owned(), release)));
        } else {
            self.remove(name);
        }
    }

    fn change_app(&mut self, step: Step, name: &str) {
        let before = self.app(name).release;
        let next = Release {
            version: self.next_number(),
            ..before
        };
        let volume = format!("$(skep get pvc data -n {name} -o 'jsonpath={{.spec.volumeName}}')");
        match step.operation {
            Operation::Update => self.release(step, name, next),
            Operation::Rename => self.release(
                step,
                name,
                Release {
                    renames: next.version,
                    ..next
                },
            ),
            Operation::BreakAndRollBack => self.break_and_roll_back(
                name,
                Release {
                    is_broken: true,
                    ..next
                },
            ),
            Operation::OperateStack => self.operate_stack(step, name),
            Operation::UpdateImage => self.update_image(step, name),
            Operation::PauseRollouts => {
                self.app(name).is_frozen = self
                    .run(&format!(
                        "skep rollout pause deployment/db{} -n {name}",
                        before.renames
                    ))
                    .code
                    == 0;
            }
            Operation::Expand => {
                let patch = r#"{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}"#;
                self.app(name).is_frozen = self
                    .run(&format!("skep patch pvc data -n {name} -p '{patch}'"))
                    .code
                    == 0;
            }
            Operation::Retain => {
                let patch = r#"{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}"#;
                self.app(name).is_retained =
                    self.run(&format!("skep patch pv {volume} -p '{patch}'")).code == 0;
            }
            Operation::Move => {
                let alive = self.machines.iter().filter(|(_, machine)| machine.is_alive);
                let target = *pick(alive, step.choices[1]).expect("one lives").0;
                if !self.expect_success(
                    &self.run_step(step, &format!("skep volume move data -n {name} --node m{target}")),
                ) {
                    self.app(name).state = AppState::Impaired;
                }
            }
            Operation::DeleteClaimInUse => {
                self.run(&format!("skep delete pvc data -n {name} --wait=false"));
                self.back_up(step);
                self.remove(name);
                self.restore(step, Some(name));
            }
            Operation::RemoveAndRestore => {
                self.remove(name);
                self.restore(step, Some(name));
            }
            _ => self.remove(name),
        }
    }

    fn break_and_roll_back(&mut self, name: &str, broken: Release) {
        let before = self.app(name).release;
        let flavour = self.app(name).flavour;
        if self.run(&flavour.install(name, broken)).code == 0 {
            self.violate(
                Promise::SuccessHasHappened,
                format!("a release of {name} that cannot start has succeeded"),
            );
        }
        self.app(name).state = AppState::Impaired;
        self.check();
        let undone = self.run(&match flavour {
            Flavour::Manifest => format!("skep rollout undo deployment/db0 -n {name}"),
            Flavour::Git | Flavour::Root => flavour.install(name, before),
            Flavour::Chart => format!("helm rollback db -n {name}"),
            _ => format!("skep app rollback {name} -n {name}"),
        });
        if let Some(app) = self.apps.get_mut(name) {
            app.state = AppState::Serving;
        }
        if !self.expect_success(&undone) {
            self.remove(name);
        }
    }

    fn back_up(&mut self, step: Step) {
        self.run(&schedule("keep: {last: 2}, checkPercent: 0"));
        let made = self.run_step(step, "skep backup now nightly");
        if !self.is_damaged && !self.expect_success(&made) && self.is_healthy() {
            // Or one application would keep all others from their backups for the rest of the life.
            let error = made.stderr.lines().last().unwrap_or_default();
            if let Some(name) = self
                .apps
                .keys()
                .find(|name| error.contains(&format!("{name}/")))
                .cloned()
            {
                self.remove(&name);
                return self.back_up(step);
            }
        }
        if let Some(name) = made.stdout.split_whitespace().nth(1).filter(|_| made.code == 0) {
            self.backups.insert(name.to_owned(), self.apps.clone());
        }
    }

    /// Overwrites bytes in the largest packs. Only a check can know of that, so one reads all data.
    fn damage(&mut self, step: Step) {
        if self.backups.is_empty() || self.is_damaged {
            return;
        }
        self.run("for pack in $(ls -S /mnt/backup/data/*/* | head -n 4); do dd if=/dev/zero of=$pack bs=16 seek=4 count=1 conv=notrunc status=none; done");
        self.is_damaged = true;
        if self
            .run(&(schedule("checkPercent: 100") + "skep backup now nightly"))
            .code
            == 0
        {
            self.violate(
                Promise::SuccessHasHappened,
                "a check of all data has passed a damaged repository".to_owned(),
            );
        }
        self.back_up(step);
    }

    /// Restores an application of the last good backup, preferably an unhealthy one.
    pub(super) fn restore(&mut self, step: Step, name: Option<&str>) {
        let Some((backup, apps)) = self.backups.last_key_value().filter(|_| !self.is_damaged) else {
            return;
        };
        let state_of = |name: &str| self.apps.get(name).map(|app| app.state);
        let lost = apps.keys().find(|name| state_of(name) == Some(AppState::Lost));
        let name = name.or(lost.or(pick(apps.keys(), step.choices[0])).map(String::as_str));
        let Some((name, saved)) = name.and_then(|name| apps.get_key_value(name)) else {
            return;
        };
        let live = self.apps.get(name).cloned();
        let goes_back = step.choices[1].is_multiple_of(2) && live.is_some();
        let command = format!(
            "skep backup restore nightly -n {name} --backup {backup}{}",
            if goes_back { " --replace" } else { "" }
        );
        let name = name.clone();
        let saved = saved.clone();
        let has_succeeded = self.expect_success(&self.run_step(step, &command));
        let mut app = match live {
            None if has_succeeded => saved,
            Some(live) if has_succeeded && (goes_back || live.state == AppState::Lost) => App {
                rows: saved.rows,
                state: AppState::Serving,
                ..live
            },
            _ => return,
        };
        self.follow_git(&name, &mut app);
        self.apps.insert(name, app);
    }

    /// A restored application goes on with its last commit, which may be newer than the backup.
    pub(super) fn follow_git(&mut self, name: &str, app: &mut App) {
        if let Some(release) = self.commits.get(name) {
            app.release = *release;
            self.expect_success(&self.run(&format!("skep app sync {name} -n {name}")));
        }
    }
}
