//! The promises, which are checked after each step. The user gives up an application that has broken one, and the life goes on.

use std::time::{Duration, Instant};

use skep_tests::eventually;

use super::{
    machines::MACHINES,
    model::{App, AppState, Life, Machine, Promise},
};
use crate::site::apps::{Release, SERVE_GIT, exec};

/// Longer than a silent node takes to count as not ready.
const SETTLING: Duration = Duration::from_secs(75);

impl Life {
    /// Also adds a row to each application that serves. False if the cluster takes no writes.
    pub(super) fn check(&mut self) -> bool {
        let number = self.next_number();
        if self
            .within(&format!(
                "timeout 15 skep annotate namespace default --overwrite step={number}"
            ))
            .is_none()
        {
            self.violate(Promise::MajorityTakesWrites, format!("{:?}", self.machines));
            return false;
        }
        for (name, app) in self.apps.clone() {
            if let Err((promise, detail)) = self.check_app(&name, &app, number) {
                self.violate(promise, format!("{name} ({:?}): {detail}", app.flavour));
                self.remove(&name);
            }
        }
        if self.is_damaged || self.machines.values().any(|machine| !machine.is_alive) {
            self.check_not_green("false", "a machine is dead, or the repository is damaged");
        }
        true
    }

    /// Restores each backup that is listed as good on an empty machine, after the loss of all, and updates its applications.
    pub(super) fn check_backups(&mut self) {
        self.follow_upgrade();
        let listed = self.run("skep backup ls --repository /mnt/backup").stdout;
        let good = listed
            .lines()
            .filter(|line| line.ends_with("good"))
            .filter_map(|line| line.split(' ').next());
        // The user does not know the content of a backup whose command was killed.
        for (backup, apps) in Vec::from_iter(good.filter_map(|name| self.backups.remove_entry(name))) {
            for machine in MACHINES {
                self.site.destroy(machine);
            }
            self.site.found(4);
            self.site.ok(4, SERVE_GIT);
            self.machines = [(
                4,
                Machine {
                    is_server: true,
                    is_alive: true,
                },
            )]
            .into();
            self.apps = apps.clone();
            let restored = self.run(&format!(
                "skep backup restore --repository /mnt/backup -A --backup {backup}"
            ));
            if restored.code != 0 {
                self.violate(
                    Promise::GoodBackupsRestore,
                    format!("{backup}: {}", restored.stderr),
                );
                continue;
            }
            for (name, mut app) in apps {
                self.follow_git(&name, &mut app);
                if let Err((_, detail)) = self.check_app(
                    &name,
                    &App {
                        state: AppState::Serving,
                        ..app
                    },
                    0,
                ) {
                    self.violate(
                        Promise::GoodBackupsRestore,
                        format!("{backup}: {name} ({:?}): {detail}", app.flavour),
                    );
                } else if !app.is_frozen {
                    let next = Release {
                        version: self.next_number(),
                        ..app.release
                    };
                    self.expect_success(&self.run(&app.flavour.install(&name, next)));
                    self.commits.entry(name).and_modify(|last| *last = next);
                }
            }
        }
    }

    fn check_app(&mut self, name: &str, app: &App, row: u32) -> Result<(), (Promise, String)> {
        let rows = if app.state == AppState::Serving {
            let script = format!(
                "[ $VERSION = {} ]; echo {row} >>/data/rows; cat /data/rows",
                app.release.version
            );
            let rows = self.within(&exec(name, &script));
            rows.ok_or_else(|| {
                (
                    Promise::SuccessHasHappened,
                    format!(
                        "it does not serve: {}",
                        self.run(&format!("skep get pods,pvc -n {name}")).stdout
                    ),
                )
            })?
        } else {
            let read = format!("timeout 5 {}", exec(name, "cat /data/rows || true"));
            self.check_not_green(&read, &format!("{name} does not serve"));
            let answer = self.site.query(self.workstation(), &read);
            if answer.code != 0 {
                return Ok(());
            }
            answer.stdout
        };
        if let Some(missing) = app
            .rows
            .iter()
            .find(|row| rows.lines().all(|line| line != row.to_string()))
        {
            return Err((Promise::RowsStay, format!("row {missing} is gone")));
        }
        let query = |command: &str| self.site.query(self.workstation(), command).stdout;
        if app.is_retained
            && !query(&format!(
                "skep get pv $(skep get pvc data -n {name} -o 'jsonpath={{.spec.volumeName}}')"
            ))
            .contains("Retain")
        {
            return Err((
                Promise::SuccessHasHappened,
                "its volume has lost the policy Retain".to_owned(),
            ));
        }
        if app.state == AppState::Serving {
            if app.release.uses_recent_api {
                self.check_recent_api(name)?;
            }
            let node = query(&format!(
                "skep get pods -n {name} -o wide | grep -m 1 '^db.*Running' | grep -ow 'm[1-4]'"
            ));
            let model = self.app(name);
            model.machine = node.trim().trim_start_matches('m').parse().unwrap_or(app.machine);
            model.rows.push(row);
        }
        Ok(())
    }

    /// Once the promise is broken, it is not waited for again.
    pub(super) fn check_not_green(&mut self, is_healthy: &str, problem: &str) {
        let is_known = self
            .violations
            .iter()
            .any(|one| one.promise == Promise::TroubleIsNotGreen);
        if !is_known
            && self
                .within(&format!("skep status | grep 'NEEDS ATTENTION' || {is_healthy}"))
                .is_none()
        {
            self.violate(Promise::TroubleIsNotGreen, problem.to_owned());
        }
    }

    /// The output of a command, once it succeeds.
    pub(super) fn within(&self, command: &str) -> Option<String> {
        let deadline = Instant::now() + SETTLING;
        eventually(command, 4 * SETTLING, || {
            let outcome = self.site.query(self.workstation(), command);
            (outcome.code == 0 || Instant::now() > deadline)
                .then(|| (outcome.code == 0).then_some(outcome.stdout))
        })
    }
}
