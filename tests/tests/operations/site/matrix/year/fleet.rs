//! [`Fleet`]: an office with a receiver, and three real sites of one machine each.

use std::time::Duration;

use serde_json::Value;
use skep_tests::{Background, Site};

use super::{
    super::{
        super::{
            notifications::{heard, start_receiver},
            schedule,
        },
        Cell, Part,
        shop::{boot, lines},
        within,
    },
    ENDED_WITHIN,
};

/// On the machines 1 to 3.
pub(super) const REAL: [&str; 3] = ["linked", "nat", "dark"];

pub(super) const OFFICE: u8 = 4;
pub(super) const URL: &str = "https://192.168.99.4:7460/shop";

/// The value of a Secret that each pod prints.
const PASSWORD: &str = "hunter2-of-the-year";

/// The switch becomes the router of `m2`, and lets no connection in. `m3` gets no link at all.
const NETWORK: &str = "ip link set $WIRE3 nomaster; ip link set $WIRE2 nomaster; ip addr add 10.9.0.1/24 dev $WIRE2; sysctl -qw net.ipv4.ip_forward=1
nft 'add table ip router; add chain ip router out { type nat hook postrouting priority 100; }; add rule ip router out ip saddr 10.9.0.2 masquerade
add chain ip router in { type filter hook forward priority 0; }; add rule ip router in ip daddr 10.9.0.2 ct state new drop'";

const FOUND_OFFICE: &str = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out /mnt/ca.crt -subj /CN=office \
  -addext subjectAltName=IP:192.168.99.4
echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: none}}' | skep bundle create --no-programs -f - -o none.bundle
cp ~/.skep/bundle.pub /mnt; mkdir /mnt/shop /mnt/stick; ln -s /mnt/shop shop
for site in linked nat dark; do skep fleet enroll shop $site >/mnt/$site.token; done
skep fleet site shop linked nat --overdue 40s
setsid skep fleet serve shop --tls-cert /mnt/ca.crt --tls-key tls.key >serve.log 2>&1 &";

pub(super) struct Fleet {
    _receiver: Background,
    pub site: Site,
}

/// A fault, until this is dropped.
pub(super) struct Ongoing<'a> {
    site: &'a Site,
    machine: u8,
    cell: Cell,
    end: String,
}

impl Fleet {
    pub(super) fn open() -> Self {
        let mut site = Site::new();
        (1..=3).for_each(|machine| boot(&mut site, machine, machine == 1));
        site.boot(OFFICE);
        let routed = site.outside(NETWORK);
        assert_eq!(routed.code, 0, "{routed:?}");
        site.ok(
            2,
            "ip addr flush dev eth0; ip addr add 10.9.0.2/24 dev eth0; ip route add default via 10.9.0.1",
        );
        site.ok(OFFICE, FOUND_OFFICE);
        assert!(site.up(OFFICE, "skep up --dashboard-channel /mnt/shop"));
        let receiver = start_receiver(&site);
        site.until(
            OFFICE,
            "skep status notify hook --webhook http://192.168.99.254:8080/hook",
        );
        for (machine, name) in (1..).zip(REAL) {
            subscribe(&site, machine, name);
        }
        site.ok(2, "echo '{apiVersion: v1, kind: ResourceQuota, metadata: {name: shop}, spec: {hard: {services: 2}}}' | skep apply -f -");
        site.until(2, "timeout 2 bash -c '</dev/tcp/192.168.99.4/7460'");
        site.until(OFFICE, "timeout 2 bash -c '</dev/tcp/192.168.99.1/7443'");
        for (machine, port) in [(OFFICE, "10.9.0.2/7443"), (3, "192.168.99.4/7460")] {
            assert_ne!(
                site.run(machine, &format!("timeout 2 bash -c '</dev/tcp/{port}'"))
                    .code,
                0
            );
        }
        Self {
            _receiver: receiver,
            site,
        }
    }

    /// The JSON that a command prints, whatever its exit code.
    pub(super) fn at_office(&self, command: &str) -> Value {
        let outcome = self.site.query(
            OFFICE,
            &format!("skep fleet stick shop /mnt/stick dark >&2 || true; {command}"),
        );
        serde_json::from_str(&outcome.stdout).unwrap_or_else(|_| panic!("{command}: {outcome:?}"))
    }

    pub(super) fn status(&self) -> Value {
        self.at_office("skep fleet status --channel shop -o json")
    }

    /// The first status of which this holds, or the last one within the limit.
    pub(super) fn until(&self, limit: Duration, mut holds: impl FnMut(&Value) -> bool) -> Value {
        let mut status = Value::Null;
        within(limit, || {
            status = self.status();
            holds(&status)
        });
        status
    }

    /// Waits until the copy of the linked site shows the end of its release, as the twins take that copy.
    pub(super) fn await_copy(&self) {
        let ended = row(&self.status(), REAL[0])["received"].clone();
        let is_later = |status: &Value| row(status, REAL[0])["copied"].as_str() > ended.as_str();
        assert!(is_later(&self.until(ENDED_WITHIN, is_later)), "no copy arrives");
    }

    /// The findings of the office that its receiver takes to be open.
    pub(super) fn heard(&self) -> Vec<String> {
        let last = heard(&self.site, "/hook").pop().unwrap_or_default();
        lines(&last["began"]).chain(lines(&last["lasting"])).collect()
    }

    /// Follows the manual, for sites that have refused a release of the new key.
    pub(super) fn rotate_key(&self) {
        let ask = format!("skep fleet ask shop --site {}", REAL.join(","));
        self.site.ok(OFFICE, &format!("{ask} trust ~/.skep/bundle.pub new.pub; mv new.key ~/.skep/bundle.key; mv new.pub ~/.skep/bundle.pub"));
        self.expect("all take the release", |site| site["step"] == "Healthy");
        self.site.ok(OFFICE, &format!("{ask} trust ~/.skep/bundle.pub"));
        self.expect("all drop the old key", |site| {
            site["requests"].to_string().contains("trusted keys: 1")
        });
    }

    fn expect(&self, what: &str, holds: impl Fn(&Value) -> bool) {
        let of_all = |status: &Value| REAL.iter().all(|name| holds(row(status, name)));
        let status = self.until(ENDED_WITHIN, of_all);
        assert!(
            of_all(&status),
            "{what}: {:?}",
            REAL.map(|name| row(&status, name).to_string())
        );
    }

    pub(super) fn begin(&self, machine: u8, cell: Cell) -> Ongoing<'_> {
        let fault = cell.fault().expect("the part can fail so");
        if cell.0 == Part::RepositoryDisk {
            back_up(&self.site, machine);
            self.expect("a backup is made", |site| {
                site["requests"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .all(|one| one["outcome"]["state"] == "Done")
            });
        }
        let outcome = cell.run(&self.site, machine, &fault.begin);
        assert_eq!(outcome.code, 0, "{cell}: {outcome:?}");
        if cell.0 == Part::RepositoryDisk {
            back_up(&self.site, machine);
        }
        Ongoing {
            site: &self.site,
            machine,
            cell,
            end: fault.end,
        }
    }

    /// Searches the channel and the stick, unpacked, for the password: as it is, and in Base64.
    pub(super) fn assert_no_password(&self) {
        let files = "find /mnt/shop /mnt/stick /mnt/heard -type f 2>/dev/null | xargs gzip -dcf";
        let count =
            format!("{files} | grep -ac -e {PASSWORD} -e $(printf {PASSWORD} | base64 | cut -c-20) || true");
        assert_eq!(self.site.query(OFFICE, &count).stdout, "0\n");
    }
}

impl Drop for Ongoing<'_> {
    fn drop(&mut self) {
        self.cell.run(self.site, self.machine, &self.end);
        if self.cell.0 == Part::RepositoryDisk && !std::thread::panicking() {
            back_up(self.site, self.machine);
        }
    }
}

/// One site of `skep fleet status -o json`.
pub(super) fn row<'a>(status: &'a Value, name: &str) -> &'a Value {
    let mut sites = status["sites"].as_array().into_iter().flatten();
    sites
        .find(|site| site["name"] == name)
        .expect("the site is enrolled")
}

fn back_up(site: &Site, machine: u8) {
    site.ok(
        OFFICE,
        &format!(
            "skep fleet ask shop --site {} backup",
            REAL[usize::from(machine) - 1]
        ),
    );
}

fn subscribe(site: &Site, machine: u8, name: &str) {
    site.ok(machine, "echo >variables");
    assert!(site.up(machine, "skep up --advertise $(hostname -I | cut -d\" \" -f1)"));
    site.until(machine, &format!("skep get node m{machine} | grep -w Ready"));
    let source = if name == "dark" {
        "--folder /mnt/stick".to_owned()
    } else {
        format!("--channel {URL} --secret channel")
    };
    site.ok(machine, &schedule("").replace("/mnt/backup", "/srv/repository"));
    site.ok(machine, &format!(
        "skep create secret generic channel --from-file=password=/mnt/{name}.token --from-file=/mnt/ca.crt
         skep backup now nightly
         skep create secret generic login --from-literal=password={PASSWORD}
         skep app add shop {source} --site {name} --key /mnt/bundle.pub --cluster-admin --rollback-on-failure --timeout 40s --interval 10s \
           --share logs --accept backup --wait=false"
    ));
}
