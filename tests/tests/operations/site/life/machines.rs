//! Operations on machines and their failures, in any order. A majority of the servers always survives.

use super::{
    model::{AppState, Installed, Life, Machine, Promise, pick},
    operations::{Operation, Step},
};
use crate::site::{
    apps::SERVE_GIT,
    join,
    matrix::{Cell, Part, Way},
};

pub(super) const MACHINES: [u8; 4] = [1, 2, 3, 4];

impl Life {
    pub(super) fn add_machine(&mut self, is_server: bool) {
        if let Some(number) = MACHINES
            .into_iter()
            .find(|number| !self.machines.contains_key(number))
            && !self.join(number, is_server)
            && self.is_healthy()
        {
            self.violate(Promise::CommandsWork, format!("m{number} cannot join"));
        }
    }

    pub(super) fn change_machine(&mut self, step: Step) {
        let servers = || self.machines.values().filter(|machine| machine.is_server);
        let live_servers = servers().filter(|machine| machine.is_alive).count();
        let fits = |machine: &Machine| {
            machine.is_alive
                && match step.operation {
                    Operation::Lose | Operation::Reinstall => {
                        !machine.is_server || 2 * (live_servers - 1) > servers().count()
                    }
                    Operation::Leave => machine.is_server && live_servers > 1,
                    _ => true,
                }
        };
        let candidates = self.machines.iter().filter(|(_, machine)| fits(machine));
        let Some(number) = pick(candidates.map(|(number, _)| *number), step.choices[0]) else {
            return;
        };
        match step.operation {
            Operation::Drain => self.drain(step, number),
            Operation::CutPower | Operation::Reboot => {
                let shut_down = "skep agent shutdown --grace-period 30s";
                if step.operation == Operation::Reboot && self.site.run(number, shut_down).code != 0 {
                    self.violate(Promise::CommandsWork, format!("m{number} cannot shut down"));
                }
                self.site.cut_power(number);
                self.site.boot(number);
                self.site.ok(number, SERVE_GIT);
                assert!(self.site.up(number, "skep up"), "m{number} does not start again");
            }
            Operation::Leave => {
                if self.site.run(number, "timeout 40 skep server leave").code == 0 {
                    self.machines.insert(
                        number,
                        Machine {
                            is_server: false,
                            is_alive: true,
                        },
                    );
                }
            }
            operation => {
                self.site.destroy(number);
                self.machines.get_mut(&number).expect("a member").is_alive = false;
                self.set_state(number, AppState::Lost);
                if operation == Operation::Reinstall {
                    // Without removing its predecessor first.
                    self.join(number, true);
                }
            }
        }
    }

    /// A part of a machine fails until the verdict says so. The released program is not held to that.
    pub(super) fn fail_part(&mut self, step: Step) {
        if self.installed == Installed::Released || !self.is_healthy() {
            return;
        }
        let alive = self.machines.keys().copied();
        let victim = pick(alive, step.choices[0]).expect("a machine lives");
        let servers = self.machines.values().filter(|machine| machine.is_server).count();
        let is_spare = victim != self.workstation() && (servers > 2 || !self.machines[&victim].is_server);
        // These machines have no disks of their own, and the outside services run on them.
        let fits = |cell: &Cell| match cell {
            Cell(Part::Dockerd | Part::Containerd, Way::Hung) => true,
            Cell(Part::Skep, Way::Hung) | Cell(Part::Link, Way::Dead | Way::Deaf) => is_spare,
            _ => false,
        };
        let cell = pick(Cell::all().filter(fits), step.choices[1]).expect("an engine can hang");
        let fault = cell.fault().expect("the part can fail so");
        self.site.note(&format!("{cell} on m{victim}"));
        assert_eq!(cell.run(&self.site, victim, &fault.begin).code, 0, "{cell}");
        self.check_not_green("false", &format!("{cell} on m{victim}"));
        cell.run(&self.site, victim, &fault.end);
        let is_back = "! skep status | grep -E 'EngineFailing|NodeSilent|NodeNotReady|ServerUnreachable'";
        if self.within(is_back).is_none() {
            self.violate(
                Promise::CommandsWork,
                format!("m{victim} is not back after {cell}"),
            );
        }
    }

    /// A node with data starts from an image that lacks a row, and then from its own disk again. An image of the only server would
    /// hold the whole cluster, which only its backups can notice.
    pub(super) fn revert(&mut self, step: Step) {
        let servers = self.machines.values().filter(|machine| machine.is_server).count();
        let with_data = self.apps.values().map(|app| app.machine);
        let is_spare =
            |number: &u8| *number != self.workstation() && (servers > 2 || !self.machines[number].is_server);
        if self.installed != Installed::UnderTest || !self.is_healthy() {
            return;
        }
        let Some(number) = pick(with_data.filter(is_spare), step.choices[0]) else {
            return;
        };
        self.restart_after(number, "rm -rf image; cp -a /var/lib/skep/agent image");
        self.site.until(number, "read -r _ old _ <image/node.generation; read -r _ _ _ recorded </var/lib/skep/agent/node.generation; [ $recorded -gt $old ]");
        self.check();
        self.restart_after(
            number,
            "mv /var/lib/skep/agent latest; mv image /var/lib/skep/agent",
        );
        let is_noticed = self
            .within(&format!("skep status | grep 'skep node accept m{number}'"))
            .is_some();
        self.site
            .until(number, "grep -E 'are not started|established' skep.log");
        let running = self.site.ok(number, "docker ps --format '{{.Names}}'");
        if !is_noticed || !running.is_empty() {
            self.violate(
                Promise::OneHistory,
                format!("m{number} runs from an old image: {running}"),
            );
        }
        self.restart_after(
            number,
            "rm -rf /var/lib/skep/agent; mv latest /var/lib/skep/agent",
        );
    }

    fn restart_after(&mut self, number: u8, commands: &str) {
        self.site.cut_power(number);
        self.site.boot(number);
        self.site.ok(number, SERVE_GIT);
        self.site.ok(number, &format!("{commands}; : >skep.log; rm -f /run/ended; setsid sh -c 'echo $$ >/run/shell.pid; skep up; touch /run/ended' >>skep.log 2>&1 &"));
        self.site
            .until(number, "grep -q 'session with the server' skep.log");
    }

    /// Removes a dead machine, and restores what it had.
    pub(super) fn remove_dead(&mut self, step: Step) {
        let dead = self.machines.iter().filter(|(_, machine)| !machine.is_alive);
        let Some((&number, machine)) = pick(dead, step.choices[0]) else {
            return;
        };
        let server = if machine.is_server {
            format!("skep member remove m{number}\n")
        } else {
            String::new()
        };
        if self
            .run(&format!("{server}skep node remove m{number} --yes"))
            .code
            == 0
        {
            self.machines.remove(&number);
        }
        let lost = Vec::from_iter(
            self.apps
                .iter()
                .filter(|(_, app)| app.state == AppState::Lost)
                .map(|(name, _)| name.clone()),
        );
        for name in lost {
            self.restore(step, Some(&name));
        }
    }

    fn drain(&mut self, step: Step, number: u8) {
        let before = self.apps.clone();
        self.run_step(step, &format!("skep drain m{number} --timeout 60s"));
        self.set_state(number, AppState::Impaired);
        self.check();
        self.run(&format!("skep uncordon m{number}"));
        for (name, app) in &mut self.apps {
            app.state = before[name].state;
        }
    }

    fn join(&mut self, number: u8, is_server: bool) -> bool {
        self.follow_upgrade();
        let workstation = self.workstation();
        let has_joined = join(
            &mut self.site,
            workstation,
            number,
            if is_server { "server" } else { "node" },
        );
        if has_joined {
            self.machines.insert(
                number,
                Machine {
                    is_server,
                    is_alive: true,
                },
            );
        } else {
            self.site.destroy(number);
        }
        has_joined
    }

    fn set_state(&mut self, number: u8, state: AppState) {
        for app in self
            .apps
            .values_mut()
            .filter(|app| app.machine == number && app.state != AppState::Lost)
        {
            app.state = state;
        }
    }
}
