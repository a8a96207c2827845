//! Upgrades of skep, and the effects of the kinds and fields that recent versions of Kubernetes have brought.

use std::fs;

use skep_tests::released;

use super::{
    model::{AppState, Installed, Life, Promise},
    operations::Step,
};
use crate::site::apps::exec;

const RESOLVE: &str = "busybox nslookup -type=a kubernetes.default.svc.cluster.local. >/dev/null";

/// As a database, the application keeps its first password with its data.
const KEEP_PASSWORD: &str = "[ -s /data/password ] || echo $password >/data/password; cat /data/password";

/// First choices of a step: a multiple of four upgrades by installing a package, any other runs `skep upgrade`.
pub(super) const BY_PACKAGE: usize = 0;
pub(super) const BY_COMMAND: usize = 1;

/// The exit code of a command that the site has ended for its duration.
const TIMED_OUT: i32 = 124;

impl Life {
    /// Brings all machines to the program under test. No container may restart or lose its names, and applications go on pulling.
    pub(super) fn upgrade(&mut self, step: Step) {
        let observe = |name: &str| {
            exec(
                name,
                &format!("{RESOLVE}; busybox cut -d \" \" -f 22 /proc/1/stat"),
            )
        };
        let serving = self.apps.iter().filter(|(_, app)| app.state == AppState::Serving);
        let starts = Vec::from_iter(serving.map(|(name, _)| (name.clone(), self.within(&observe(name)))));
        // `skep upgrade` would wait for a dead machine.
        if step.choices[0].is_multiple_of(4) || self.machines.values().any(|machine| !machine.is_alive) {
            self.upgrade_by_package();
        } else {
            self.upgrade_by_command(step);
        }
        for (name, before) in starts {
            let after = self.within(&observe(&name));
            if after.is_none() || after != before {
                self.violate(
                    Promise::UpgradesKeepPods,
                    format!("{name} has run since tick {before:?}, and now since {after:?}"),
                );
            }
            if self.apps.get(&name).is_some_and(|app| app.flavour.is_pulled()) {
                self.expect_success(&self.run(&format!("skep app sync {name} -n {name}")));
            }
        }
    }

    /// The user sets up a new machine with the release that the cluster runs. All machines share their installed program.
    pub(super) fn follow_upgrade(&mut self) {
        if self.installed == Installed::ReleasedAndUpgraded {
            self.install_package();
        }
    }

    fn install_package(&mut self) {
        self.site.install(&released::under_test());
        self.installed = Installed::UnderTest;
    }

    /// Restarts each machine's skep, servers first.
    fn upgrade_by_package(&mut self) {
        self.install_package();
        let mut machines = Vec::from_iter(self.machines.clone());
        machines.retain(|(_, machine)| machine.is_alive);
        machines.sort_by_key(|(_, machine)| !machine.is_server);
        for (number, _) in machines {
            self.site.stop(number);
            assert!(self.site.up(number, "skep up"), "m{number} does not start again");
            self.check();
        }
    }

    fn upgrade_by_command(&mut self, step: Step) {
        let build = self.next_number();
        fs::copy(released::under_test(), self.site.shared("next")).expect("room for a copy");
        // The further bytes make it another program than all before it.
        self.site.ok(
            self.workstation(),
            &format!(
                "echo {build} >>/mnt/next; rm -f skep.bundle
                /mnt/next bundle create -o skep.bundle --program $(dpkg --print-architecture)=/mnt/next"
            ),
        );
        let mut outcome = self.run_step(step, "skep upgrade skep.bundle --min-ready 2s");
        for _ in 0..self.machines.len() {
            if outcome.code == TIMED_OUT {
                outcome = self.run("skep upgrade status --wait");
            }
        }
        if outcome.code != 0 {
            // An application that is unwell is no excuse.
            return self.violate(Promise::CommandsWork, outcome.stdout + &outcome.stderr);
        }
        if self.installed == Installed::Released {
            self.installed = Installed::ReleasedAndUpgraded;
        }
        for number in Vec::from_iter(self.machines.keys().copied()) {
            if self
                .site
                .run(number, "cmp /mnt/next /var/lib/skep/programs/skep")
                .code
                != 0
            {
                self.violate(Promise::SuccessHasHappened, format!("m{number} is not upgraded"));
            }
        }
    }

    /// Names the device of `recent-api.yaml`. It belongs to no application, so a restore has to bring it along.
    pub(super) fn name_sensor(&self) {
        self.run(
            "skep apply -f - <<<'{apiVersion: skep.io/v1, kind: HostDevice, metadata: {name: sensor},
            spec: {path: /dev/zero, containerPath: /dev/sensor, shares: 100, namespaces: [app*]}}'",
        );
    }

    /// Checks a serving application of `recent-api.yaml`.
    pub(super) fn check_recent_api(&self, name: &str) -> Result<(), (Promise, String)> {
        let effects = format!(
            "[ \"$MUTATED\" = yes ]; [ -c /dev/sensor ]; busybox ip address show net1 | grep 192.168.98; [ $(busybox hostname) = db.example.com ]; busybox wget -qO- 127.0.0.1:53/hosts; {RESOLVE}"
        );
        let commands = format!(
            "skep get -n {name} volumeattributesclass/{name} deviceclass/{name} resourceclaim/{name} clusternetworkpolicy/{name}
            [ $(skep get pvc data -n {name} -o 'jsonpath={{.spec.volumeAttributesClassName}}') = {name} ]
            {}",
            exec(name, &format!("set -x; {effects}"))
        );
        let commands = format!(
            "{commands}
            skep wait es/db -n {name} --for condition=Ready --timeout 5s
            [ \"$(skep get secret db -n {name} -o 'jsonpath={{.data.password}}' | base64 -d)\" = $({}) ]",
            exec(name, KEEP_PASSWORD)
        );
        let seen = self.within(&commands).map(drop);
        seen.ok_or_else(|| (Promise::SuccessHasHappened, self.run(&commands).stderr))
    }
}
