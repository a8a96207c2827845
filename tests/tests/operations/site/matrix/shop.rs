//! [`Shop`]: a site with an application, and a client that knows nothing of skep's insides.

use serde_json::Value;
use skep_tests::{Background, Outcome, SLEEPER, Site};

use super::{
    super::{
        notifications::{heard, start_receiver},
        schedule,
    },
    cell::{Cell, Part},
};

/// One machine; a server and a node; or three servers. The last machine is the victim, and commands run on the first.
pub(super) struct Shop {
    _receiver: Background,
    pub site: Site,
    pub victim: u8,
}

impl Shop {
    pub(super) fn open(machines: u8) -> Self {
        let mut site = Site::new();
        for machine in 1..=machines {
            site.boot(machine);
            for (number, disk) in [Part::DataDisk, Part::ClassDisk]
                .into_iter()
                .filter_map(Part::directory)
                .enumerate()
            {
                let image = format!("disk{number}");
                site.ok(machine, &format!("truncate -s 400M {image}; mkfs.ext4 -q -m 0 {image}; mkdir -p {disk}; mount -o loop {image} {disk}; rmdir {disk}/lost+found"));
            }
            // Otherwise a burst would pass a narrow link as one oversized packet, which no cable allows.
            site.ok(machine, "ip link set eth0 gso_max_segs 1");
            let line = match (machine, machines) {
                (1, _) => "skep up --advertise 192.168.99.1".to_owned(),
                (_, 2) => site.ok(1, "skep invite --role node --uses 1"),
                _ => site.ok(1, "skep invite --role server --uses 1"),
            };
            assert!(site.up(machine, &line));
            site.until(1, &format!("skep get node m{machine} | grep -w Ready"));
        }
        let manifest = include_str!("shop.yaml")
            .replace("IMAGE", SLEEPER)
            .replace("VICTIM", &format!("m{machines}"));
        site.ok(
            1,
            &format!("skep apply -f - <<'END'\n{manifest}END\n{}", schedule("")),
        );
        let receiver = start_receiver(&site);
        site.until(
            1,
            "skep status notify hook --webhook http://192.168.99.254:8080/hook",
        );
        Self {
            _receiver: receiver,
            site,
            victim: machines,
        }
    }

    /// Runs one of a fault's commands where it belongs.
    pub(super) fn run(&self, cell: Cell, commands: &str) -> Outcome {
        match cell.0 {
            Part::Link => self
                .site
                .outside(&format!("WIRE=$WIRE{}; {commands}", self.victim)),
            _ => self.site.run(self.victim, commands),
        }
    }

    /// True if several requests in a row get their page.
    pub(super) fn serves(&self) -> bool {
        self.site
            .outside("for _ in 1 2 3 4 5 6; do curl -sfm 3 192.168.99.200:8080/ready; done")
            .code
            == 0
    }

    /// The first thing that fails for the client.
    pub(super) fn complaint(&self) -> Option<&'static str> {
        let gets = |url: &str| {
            self.site
                .outside(&format!(
                    "for _ in 1 2 3 4; do curl -sfm 5 -o /dev/null {url}; done"
                ))
                .code
                == 0
        };
        let says_ok = |url: &str| {
            self.site
                .outside(&format!("for _ in 1 2 3 4; do curl -sfm 5 {url} | grep ok; done"))
                .code
                == 0
        };
        let runs = |commands: &str| self.site.query(1, commands).code == 0;
        let deploy =
            "timeout 10 skep rollout restart deployment/db; timeout 30 skep rollout status deployment/db";
        let actions: [(&str, &dyn Fn() -> bool); 7] = [
            ("a request", &|| self.serves()),
            ("a large answer", &|| gets("192.168.99.200:8080/large")),
            ("the Ingress", &|| {
                gets(&format!("192.168.99.{}/ready", self.victim))
            }),
            ("a name", &|| says_ok("192.168.99.200:8080/cgi-bin/name")),
            ("a row", &|| says_ok("192.168.99.201:8080/cgi-bin/row")),
            ("a backup", &|| runs("timeout 40 skep backup now nightly")),
            ("a deployment", &|| runs(deploy)),
        ];
        actions
            .into_iter()
            .find(|(_, works)| !works())
            .map(|(name, _)| name)
    }

    /// The codes of the verdict; `None` if there is none.
    pub(super) fn verdict(&self) -> Option<Vec<String>> {
        let status: Value =
            serde_json::from_str(&self.site.query(1, "timeout 10 skep status -o json").stdout).ok()?;
        Some(codes(&status["attention"]["findings"]).collect())
    }

    /// The codes that the receiver takes to be open.
    pub(super) fn told(&self) -> Vec<String> {
        let last = heard(&self.site, "/hook").pop().unwrap_or_default();
        codes(&last["began"]).chain(codes(&last["lasting"])).collect()
    }
}

fn codes(findings: &Value) -> impl Iterator<Item = String> {
    let findings = findings.as_array().into_iter().flatten();
    findings.filter_map(|finding| Some(finding["code"].as_str()?.to_owned()))
}
