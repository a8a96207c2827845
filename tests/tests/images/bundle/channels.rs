//! Sites that follow a channel: waves by their reports, links that break, and a stick that carries the report back.
//!
//! The sites here are servers without a node: a Deployment with a replica never becomes ready there.

use std::{
    io::{self, Read},
    net::{Shutdown, TcpListener, TcpStream},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use skep_tests::{Background, ControlPlane, Disk, Host, Loopback, eventually, free_port, seconds_since_1970};

use super::{
    WITHIN, Workstation,
    applications::{CLAIM, MAPS, deployment, map},
    assert_has, noise,
    rollouts::three_releases,
};

/// The machine with the channel `shop`.
pub(super) struct Publisher {
    pub workstation: Workstation,
    /// Of the channel.
    pub url: String,
    port: u16,
    _server: Background,
}

/// A cluster that follows the channel.
pub(super) trait Site {
    fn config(&self) -> PathBuf;
    /// Kills the cluster's processes, as a power cut does.
    fn switch_off(&mut self);
    fn switch_on(&mut self);
}

impl Site for ControlPlane {
    fn config(&self) -> PathBuf {
        Self::config(self)
    }

    fn switch_off(&mut self) {
        self.servers[0].kill();
    }

    fn switch_on(&mut self) {
        self.start_server(0, &Loopback);
    }
}

impl Publisher {
    pub(super) fn open(host: &impl Host) -> Self {
        Self::open_with(host, &skep_tests::skep_binary())
    }

    /// With `program` as its `skep`.
    pub(super) fn open_with(host: &impl Host, program: &Path) -> Self {
        let workstation = Workstation::new();
        workstation.ok(&format!("ln -sf {} bin/skep", program.display()));
        let address = host.address();
        let port = free_port();
        workstation.ok(&format!(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out ca.crt -subj /CN=office \
             -addext subjectAltName=IP:{address}; skep fleet enroll shop a; skep fleet enroll shop a --remove"
        ));
        let serve = format!(
            "exec bin/skep fleet serve shop --listen {address}:{port} --tls-cert ca.crt --tls-key tls.key >serve.log 2>&1"
        );
        let mut shell = host.command(Path::new("sh"));
        let server = Background(
            shell
                .args(["-c", &serve])
                .current_dir(workstation.path(""))
                .spawn()
                .unwrap(),
        );
        eventually("the channel is served", WITHIN, || {
            std::fs::read_to_string(workstation.path("serve.log"))
                .ok()
                .filter(|log| log.contains("serving"))
        });
        Self {
            workstation,
            url: format!("https://{address}:{port}/shop"),
            port,
            _server: server,
        }
    }

    /// Later than any bundle before: their times are whole seconds.
    pub(super) fn bundle(&self, name: &str, manifests: &str, flags: &str) {
        let now = seconds_since_1970();
        eventually("the next second", WITHIN, || {
            (seconds_since_1970() > now).then_some(())
        });
        self.workstation.bundle(name, manifests, flags);
    }

    /// A new cluster that is enrolled, and follows the channel.
    fn site(&self, name: &str, source: &str) -> ControlPlane {
        let site = ControlPlane::on_loopback(1);
        self.enroll(name);
        self.follow(&site, name, &format!("{source} --timeout 3s"));
        site
    }

    pub(super) fn enroll(&self, name: &str) {
        self.workstation
            .ok(&format!("skep fleet enroll shop {name} >password"));
    }

    /// With the last token, and with its name as the value of the config map `own`.
    pub(super) fn follow(&self, site: &impl Site, name: &str, flags: &str) {
        self.workstation.write(
            "patches.yaml",
            format!("{{kind: ConfigMap, metadata: {{name: own}}, data: {{key: {name}}}}}"),
        );
        self.at(site, &format!(
            "skep create secret generic channel --from-file=password --from-file=ca.crt; skep create secret generic own --from-file=patches.yaml; \
             skep app add shop {flags} --site {name} --secret channel --values-secret own --key bundle.pub --rollback-on-failure --wait=false"
        ));
    }

    pub(super) fn at(&self, site: &impl Site, script: &str) -> String {
        self.workstation
            .ok(&format!(
                "export SKEP_CONFIG={}; {script}",
                site.config().display()
            ))
            .trim()
            .to_owned()
    }

    pub(super) fn status(&self, flags: &str) -> String {
        self.workstation
            .ok(&format!("skep fleet status --channel shop {flags} || true"))
    }

    pub(super) fn awaits(&self, summary: &str) {
        let began = Instant::now();
        eventually(summary, WITHIN, || {
            let status = self.status("");
            assert!(began.elapsed() < Duration::from_secs(120), "{status}");
            status.contains(summary).then_some(())
        });
    }
}

fn release(version: &str, replicas: u32) -> String {
    [
        &map("a", version),
        &map("own", "none"),
        &deployment(replicas),
        CLAIM,
    ]
    .concat()
}

#[test]
fn a_broken_release_stays_in_the_first_wave_and_all_sites_end_on_the_good_one() {
    let publisher = Publisher::open(&Loopback);
    for (name, version, replicas) in [("shop-1", "1", 0), ("shop-2", "broken", 1), ("shop-3", "3", 0)] {
        publisher.bundle(name, &release(version, replicas), "");
    }
    let source = format!("--channel {} --interval 1s", publisher.url);
    let mut sites = Vec::from_iter((0..3).map(|number| publisher.site(&format!("site-{number}"), &source)));
    three_releases(&publisher, &mut sites, Duration::from_secs(9));
    for site in &sites {
        let [claim, first] = ["pvc/data", "configmap/a"].map(|name| {
            site.object(name)["metadata"]["resourceVersion"]
                .as_str()
                .unwrap()
                .parse::<u64>()
                .unwrap()
        });
        assert!(claim < first, "the claim is that of the first release");
    }
}

#[test]
fn a_site_that_cannot_apply_a_release_halts_it_and_a_second_cluster_of_its_name_is_noticed() {
    let publisher = Publisher::open(&Loopback);
    publisher.bundle("shop-1", &map("a", "1"), "");
    publisher
        .workstation
        .ok("skep fleet publish shop shop-1.bundle --min-healthy 0s");
    publisher
        .workstation
        .refuses("skep fleet status --channel shop", "has no site");
    let source = format!("--channel {} --interval 1s", publisher.url);
    let site = publisher.site("north", &source);
    publisher.enroll("south");
    publisher.awaits("is halted");
    assert_has(
        &publisher.status(""),
        &["north Failed", "configmap/own matches no manifest"],
    );
    publisher.at(&site, r#"skep patch secret own -p '{"data": null}'"#);
    publisher.awaits("with 0 failed (it has failed at north)");
    publisher.workstation.ok("skep fleet resume shop");
    publisher.awaits("1 of 2 healthy, 0 failed");

    let twins = [(); 2].map(|()| ControlPlane::on_loopback(1));
    twins
        .iter()
        .for_each(|twin| publisher.follow(twin, "south", &source));
    publisher.awaits("south: two clusters report under this name");
    publisher.enroll("south");
    assert!(!publisher.status("").contains("two clusters"));
}

/// A proxy to a port that breaks after 150 kB of each answer; returns its own port, and the count of these bytes.
fn thin_link(port: u16) -> (u16, Arc<AtomicU64>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let count = Arc::<AtomicU64>::default();
    let own = listener.local_addr().unwrap().port();
    let counted = count.clone();
    thread::spawn(move || {
        for site in listener.incoming().flatten() {
            let publisher = TcpStream::connect(("127.0.0.1", port)).unwrap();
            thread::scope(|scope| {
                scope.spawn(|| io::copy(&mut &site, &mut &publisher));
                counted.fetch_add(
                    io::copy(&mut (&publisher).take(150_000), &mut &site).unwrap_or(0),
                    Relaxed,
                );
                site.shutdown(Shutdown::Write).ok();
            });
        }
    });
    (own, count)
}

#[test]
fn a_download_resumes_a_delta_brings_its_base_and_a_replaced_token_is_refused() {
    let publisher = Publisher::open(&Loopback);
    let ballast = format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: ballast}}, data: {{text: '{}'}}}}\n",
        BASE64_STANDARD.encode(noise(1, 600_000))
    );
    publisher.bundle("shop-1", &(release("1", 0) + &ballast), "");
    publisher.bundle("shop-2", &release("2", 0), "--since shop-1.bundle");
    publisher
        .workstation
        .refuses("skep fleet publish shop shop-2.bundle", "publish that first");
    publisher.workstation.refuses(
        "skep fleet publish shop shop-1.bundle --first nobody",
        "the channel has no site nobody",
    );
    publisher
        .workstation
        .refuses("skep fleet publish bin shop-1.bundle", "has other files");
    publisher
        .workstation
        .ok("skep fleet publish shop shop-1.bundle; skep fleet publish shop shop-2.bundle --min-healthy 0s");
    let (port, bytes) = thin_link(publisher.port);
    let site = publisher.site(
        "north",
        &format!("--channel https://127.0.0.1:{port}/shop --interval 1s"),
    );
    publisher.awaits("is healthy on all 1 sites");
    assert_eq!(publisher.at(&site, MAPS), "a=2 own=north");
    let sent = bytes.load(Relaxed);
    let size = publisher
        .workstation
        .path("shop-1.bundle")
        .metadata()
        .unwrap()
        .len();
    assert!(
        size < sent && sent < size * 3 / 2,
        "{sent} bytes for a bundle of {size}"
    );

    publisher.bundle("shop-3", &release("3", 0), "");
    publisher
        .workstation
        .ok("skep fleet publish shop shop-3.bundle --min-healthy 0s");
    publisher.awaits("is healthy on all 1 sites");
    publisher.at(&site, "skep app rollback shop");
    publisher.awaits("is halted");

    publisher.workstation.ok("skep fleet enroll shop north");
    eventually("the site is refused", WITHIN, || {
        publisher
            .at(&site, "skep app ls")
            .contains("has no site \"north\" with this token")
            .then_some(())
    });
    assert_eq!(publisher.at(&site, MAPS), "a=2 own=north");
}

#[test]
fn a_stick_brings_the_release_and_takes_the_report_back() {
    let publisher = Publisher::open(&Loopback);
    let workstation = &publisher.workstation;
    let stick = Disk::new(&publisher.workstation.path("stick"), 16);
    publisher.bundle("shop-1", &release("1", 0), "");
    publisher.bundle("shop-2", &release("2", 0), "--since shop-1.bundle");
    let site = publisher.site(
        "north",
        &format!("--folder {} --interval 1s", stick.path().display()),
    );
    let reports = |part: &str| {
        eventually(part, WITHIN, || {
            publisher
                .at(&site, "skep app ls; cat stick/north.report || true")
                .contains(part)
                .then_some(())
        });
    };
    reports("Absent");
    workstation.prints(
        "skep fleet enroll shop south; skep fleet publish shop shop-1.bundle; skep fleet stick shop stick north south",
        &["north: gets shop-1@", "south: gets no release yet"],
    );
    // The objects may be healthy while the report still calls their release the one being installed.
    reports(r#""revision":"shop-1@"#);
    reports(r#""health":"Healthy""#);
    workstation.prints(
        "skep fleet stick shop stick south",
        &["north: report taken", "south: gets shop-1@"],
    );
    assert_has(
        &publisher.status(""),
        &["north Healthy shop-1@", "south Installing", "never"],
    );

    workstation.ok("skep fleet publish shop shop-2.bundle");
    publisher.at(
        &site,
        r#"skep patch app shop --type merge -p '{"spec": {"source": {"suspend": true}}}'"#,
    );
    reports("Suspended");
    workstation.ok("skep fleet stick shop stick north");
    stick.cut();
    publisher.at(&site, "skep app sync shop --wait=false");
    reports("Input/output error");
    assert_eq!(publisher.at(&site, MAPS), "a=1 own=north");
    stick.restart();
    eventually("the second release", WITHIN, || {
        (publisher.at(&site, MAPS) == "a=2 own=north").then_some(())
    });
}
