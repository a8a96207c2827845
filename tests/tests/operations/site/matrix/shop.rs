//! [`Shop`]: a site with an application, and a client that knows nothing of skep's insides.

use serde_json::Value;
use skep_tests::{Background, Clock, Outcome, SLEEPER, Site, preloadable, skep_binary};

use super::{
    super::{
        notifications::{heard, start_receiver},
        schedule,
    },
    cell::{Cell, Part, Way},
    outside::Service,
};

const BACK_UP: &str = "timeout 40 skep backup now nightly";

/// The machine on which a copy of the victim starts.
const CLONE: u8 = 4;

/// One machine; a server and a node; or three servers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub machines: u8,
    /// The machine whose parts fail. The first one leads, and has the repository.
    pub victim: u8,
}

pub(super) struct Shop {
    _programs: Vec<Background>,
    pub site: Site,
    pub layout: Layout,
    services: Vec<Service>,
    /// False for 1.0.0, which has neither codes nor receivers.
    pub has_codes: bool,
}

impl Layout {
    /// True if the fault keeps the only server from telling anybody. Only a heartbeat that stays away can do that.
    pub(super) fn is_muted_by(self, cell: Cell) -> bool {
        self.victim == 1 && self.machines < 3 && (cell.ends_skep() || cell.0 == Part::Link)
    }

    /// Where the client types.
    fn workstation(self) -> u8 {
        if (self.machines, self.victim) == (3, 1) {
            2
        } else {
            1
        }
    }
}

impl Shop {
    /// Outside services and a clock of its own are only set up for the cells that need them.
    pub(super) fn open(layout: Layout, cells: &[Cell]) -> Self {
        let has = |part| cells.iter().any(|cell| cell.0 == part);
        let mut site = Site::new();
        if has(Part::Clock) {
            site.install(&preloadable(&skep_binary()));
        }
        for machine in 1..=layout.machines {
            boot(&mut site, machine, has(Part::EngineDisk));
            let mut variables = Vec::new();
            if machine == layout.victim && has(Part::Clock) {
                let clock = Clock::new(site.shared("clock"));
                variables.extend(clock.variables().map(|(name, value)| format!("{name}={value}")));
            }
            site.ok(machine, &format!("echo {} >variables", variables.join(" ")));
            let line = match (machine, layout.machines) {
                (1, _) => "skep up --advertise 192.168.99.1".to_owned(),
                (_, 2) => site.ok(1, "skep invite --role node --uses 1"),
                _ => site.ok(1, "skep invite --role server --uses 1"),
            };
            assert!(site.up(machine, &format!("env $(cat variables) {}", line.trim())));
            site.until(1, &format!("skep get node m{machine} | grep -w Ready"));
        }
        if cells.iter().any(|cell| cell.1 == Way::Cloned) {
            site.boot(CLONE);
            site.until(
                layout.victim,
                "rm -rf /mnt/image; cp -ax /var/lib/skep /mnt/image",
            );
        }
        let manifest = include_str!("shop.yaml")
            .replace("IMAGE", SLEEPER)
            .replace("VICTIM", &format!("m{}", layout.victim));
        let schedule = schedule("").replace("/mnt/backup", "/srv/repository");
        site.ok(1, &format!("skep apply -f - <<'END'\n{manifest}END\n{schedule}"));
        let services = Vec::from_iter(
            Service::ALL
                .into_iter()
                .filter(|service| has(Part::Outside(*service))),
        );
        let mut programs = Vec::from_iter(services.iter().map(|service| service.start(&site)));
        let has_codes = site.query(1, "skep status notify").code == 0;
        if has_codes {
            programs.push(start_receiver(&site));
            site.until(
                1,
                "skep status notify hook --webhook http://192.168.99.254:8080/hook",
            );
        }
        Self {
            _programs: programs,
            site,
            layout,
            services,
            has_codes,
        }
    }

    /// Runs one of a fault's commands where it belongs.
    pub(super) fn run(&self, cell: Cell, commands: &str) -> Outcome {
        let machine = if cell.0 == Part::RepositoryDisk {
            1
        } else if cell.1 == Way::Cloned {
            CLONE
        } else {
            self.layout.victim
        };
        cell.run(&self.site, machine, commands)
    }

    /// Gives the lead back to the first machine, from which a fault may have taken it.
    pub(super) fn reset_leader(&self) {
        if self.layout.machines == 3 {
            self.site.until(
                1,
                "skep member list | grep '^m1 .* leader' || skep member transfer m1",
            );
        }
    }

    /// Lets the client begin to use a part that skep does not use unasked.
    pub(super) fn begin_to_use(&self, part: Part) {
        let action = match part {
            Part::Outside(service) => service.action(),
            Part::RepositoryDisk => BACK_UP.to_owned(),
            _ => return,
        };
        self.site.ok(
            self.layout.workstation(),
            &format!("({action}) >/dev/null 2>&1 &"),
        );
    }

    /// Runs the client's commands, by the clock of its machine.
    fn types(&self, commands: &str) -> Outcome {
        self.site.query(
            self.layout.workstation(),
            &format!("export _ $(cat variables)\n{commands}"),
        )
    }

    /// True if several requests in a row get their page.
    pub(super) fn serves(&self) -> bool {
        self.site
            .outside("for _ in 1 2 3 4 5 6; do curl -sfm 3 192.168.99.200:8080/ready; done")
            .code
            == 0
    }

    /// The first thing that fails for the client.
    pub(super) fn complaint(&self) -> Option<String> {
        let repeat = |command: String| {
            self.site
                .outside(&format!("for _ in 1 2 3 4; do {command}; done"))
                .code
                == 0
        };
        let gets = |url: &str| repeat(format!("curl -sfm 5 -o /dev/null {url}"));
        let says_ok = |url: &str| repeat(format!("curl -sfm 5 {url} | grep ok"));
        let runs = |commands: &str| self.types(commands).code == 0;
        let deploy =
            "timeout 10 skep rollout restart deployment/db; timeout 30 skep rollout status deployment/db";
        let actions: [(&str, &dyn Fn() -> bool); 7] = [
            ("a request", &|| self.serves()),
            ("a large answer", &|| gets("192.168.99.200:8080/large")),
            ("the Ingress", &|| {
                gets(&format!("192.168.99.{}/ready", self.layout.victim))
            }),
            ("a name", &|| says_ok("192.168.99.200:8080/cgi-bin/name")),
            ("a row", &|| says_ok("192.168.99.201:8080/cgi-bin/row")),
            ("a backup", &|| runs(BACK_UP)),
            ("a deployment", &|| runs(deploy)),
        ];
        let failed = actions.into_iter().find(|(_, works)| !works());
        failed.map(|(name, _)| name.to_owned()).or_else(|| {
            let failed = self.services.iter().find(|service| !runs(&service.action()));
            failed.map(|service| format!("the use of {service:?}"))
        })
    }

    /// The findings of the verdict; `None` if there is none.
    pub(super) fn verdict(&self) -> Option<Vec<String>> {
        let status = |flags| {
            self.site.query(
                self.layout.workstation(),
                &format!("timeout 10 skep status {flags}"),
            )
        };
        if !self.has_codes {
            let checked = status("--check");
            let findings = checked
                .stdout
                .split("\nNodes")
                .next()
                .filter(|_| checked.code == 2);
            return [0, 2]
                .contains(&checked.code)
                .then(|| findings.into_iter().map(str::to_owned).collect());
        }
        let status: Value = serde_json::from_str(&status("-o json").stdout).ok()?;
        Some(lines(&status["attention"]["findings"]).collect())
    }

    /// The findings that the receiver takes to be open.
    pub(super) fn told(&self) -> Vec<String> {
        let last = heard(&self.site, "/hook").pop().unwrap_or_default();
        lines(&last["began"]).chain(lines(&last["lasting"])).collect()
    }
}

/// Boots a machine whose disks are file systems of their own.
pub(super) fn boot(site: &mut Site, machine: u8, has_engine_disk: bool) {
    site.boot(machine);
    if has_engine_disk {
        site.ok(machine, "kill $(cat /run/docker.pid)");
        site.until(machine, "[ ! -e /run/docker.pid ] && ! pgrep -x dockerd");
    }
    let parts = Part::all().filter(|part| has_engine_disk || *part != Part::EngineDisk);
    for (number, disk) in parts.filter_map(Part::directory).enumerate() {
        let image = format!("disk{number}");
        site.ok(machine, &format!("truncate -s 400M {image}; mkfs.ext4 -q -m 0 -N 16000 {image}; mkdir -p {disk}; mount -o loop {image} {disk}; rmdir {disk}/lost+found"));
    }
    if has_engine_disk {
        site.ok(machine, Site::START_ENGINE);
        site.until(machine, "docker load -qi /mnt/image.tar");
    }
    // Otherwise a burst would pass a narrow link as one oversized packet, which no cable allows.
    site.ok(machine, "ip link set eth0 gso_max_segs 1");
}

pub(super) fn lines(findings: &Value) -> impl Iterator<Item = String> {
    let findings = findings.as_array().into_iter().flatten();
    findings.map(|finding| {
        ["code", "problem", "remedy"]
            .map(|field| finding[field].as_str().unwrap_or_default())
            .join(": ")
    })
}
