//! Upgrades of skep, and the effects of the kinds and fields that recent versions of Kubernetes have brought.

use skep_tests::released;

use super::model::{AppState, Life, Promise};
use crate::site::apps::exec;

const RESOLVE: &str = "busybox nslookup -type=a kubernetes.default.svc.cluster.local. >/dev/null";

/// As a database, the application keeps its first password with its data.
const KEEP_PASSWORD: &str = "[ -s /data/password ] || echo $password >/data/password; cat /data/password";

impl Life {
    /// Restarts all machines' skep as the program under test, servers first. No container may restart, or lose its names.
    pub(super) fn upgrade(&mut self) {
        let observe = |name: &str| {
            exec(
                name,
                &format!("{RESOLVE}; busybox cut -d \" \" -f 22 /proc/1/stat"),
            )
        };
        let serving = self.apps.iter().filter(|(_, app)| app.state == AppState::Serving);
        let starts = Vec::from_iter(serving.map(|(name, _)| (name.clone(), self.within(&observe(name)))));
        self.site.install(&released::under_test());
        let mut machines = Vec::from_iter(self.machines.clone());
        machines.retain(|(_, machine)| machine.is_alive);
        machines.sort_by_key(|(_, machine)| !machine.is_server);
        for (number, _) in machines {
            self.site.stop(number);
            assert!(self.site.up(number, "skep up"), "m{number} does not start again");
            self.check();
        }
        for (name, before) in starts {
            let after = self.within(&observe(&name));
            if after.is_none() || after != before {
                self.violate(
                    Promise::UpgradesKeepPods,
                    format!("{name} has run since tick {before:?}, and now since {after:?}"),
                );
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
