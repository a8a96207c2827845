//! Sites that follow a channel: waves by their reports, links that break, and a stick that carries the report back.
//!
//! The sites are servers without a node: a Deployment with a replica never becomes ready there.

use std::{
    io::{self, Read},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;
use skep_tests::{Background, ControlPlane, Disk, Loopback, eventually, free_port, seconds_since_1970};

use super::{
    Desk, WITHIN,
    applications::{CLAIM, MAPS, deployment, map},
    assert_has, noise,
};

/// The machine with the channel `shop`.
struct Office {
    desk: Desk,
    port: u16,
    _server: Background,
}

impl Office {
    fn open() -> Self {
        let (desk, port) = (Desk::new(), free_port());
        desk.ok(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out ca.crt -subj /CN=office \
             -addext subjectAltName=IP:127.0.0.1; skep fleet enroll shop a; skep fleet enroll shop a --remove",
        );
        let serve = format!(
            "exec skep fleet serve shop --listen 127.0.0.1:{port} --tls-cert ca.crt --tls-key tls.key >serve.log 2>&1"
        );
        let server = Background(desk.command(&serve).spawn().unwrap());
        eventually("the channel is served", WITHIN, || {
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
        Self {
            desk,
            port,
            _server: server,
        }
    }

    /// Later than any bundle before: their times are whole seconds.
    fn bundle(&self, name: &str, manifests: &str, flags: &str) {
        let now = seconds_since_1970();
        eventually("the next second", WITHIN, || {
            (seconds_since_1970() > now).then_some(())
        });
        self.desk.bundle(name, manifests, flags);
    }

    /// A new cluster that follows the channel, with its name as the value of the config map `own`.
    fn site(&self, name: &str, source: &str) -> ControlPlane {
        let site = ControlPlane::on_loopback(1);
        self.desk.write(
            "patches.yaml",
            format!("{{kind: ConfigMap, metadata: {{name: own}}, data: {{key: {name}}}}}"),
        );
        self.desk.ok(&format!(
            "skep fleet enroll shop {name} >password; export SKEP_CONFIG={}; skep create secret generic channel --from-file=password --from-file=ca.crt; \
             skep create secret generic own --from-file=patches.yaml; \
             skep app add shop {source} --site {name} --secret channel --values-secret own --key bundle.pub --rollback-on-failure --timeout 3s --wait=false",
            site.config().display()
        ));
        site
    }

    fn at(&self, site: &ControlPlane, script: &str) -> String {
        self.desk
            .ok(&format!(
                "export SKEP_CONFIG={}; {script}",
                site.config().display()
            ))
            .trim()
            .to_owned()
    }

    fn status(&self, flags: &str) -> String {
        self.desk
            .ok(&format!("skep fleet status --channel shop {flags} || true"))
    }

    fn awaits(&self, summary: &str) {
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

/// A third of the sites is off at any time; each is killed without a warning, whatever it is doing.
fn three_releases(count: usize, interval: &str) {
    let office = Office::open();
    for (name, version, replicas) in [("shop-1", "1", 0), ("shop-2", "broken", 1), ("shop-3", "3", 0)] {
        office.bundle(name, &release(version, replicas), "");
    }
    let source = format!(
        "--channel https://127.0.0.1:{}/shop --interval {interval}",
        office.port
    );
    let mut sites = Vec::from_iter((0..count).map(|number| office.site(&format!("site-{number}"), &source)));
    let (mut off, period) = (0, Duration::from_secs(6 + count as u64));
    sites
        .iter_mut()
        .step_by(3)
        .for_each(|site| site.servers[0].kill());
    let mut rotate_until =
        |sites: &mut [ControlPlane], rotations_min: usize, holds: &dyn Fn(&Value) -> bool| {
            let (mut rotations, mut switched) = (0, Instant::now());
            eventually("the rollout settles", period * 30, || {
                if switched.elapsed() > period {
                    sites
                        .iter_mut()
                        .skip(off)
                        .step_by(3)
                        .for_each(|site| site.start_server(0, &Loopback));
                    (off, rotations, switched) = ((off + 1) % 3, rotations + 1, Instant::now());
                    sites
                        .iter_mut()
                        .skip(off)
                        .step_by(3)
                        .for_each(|site| site.servers[0].kill());
                    assert!(rotations < 20, "{}", office.status(""));
                }
                Some(serde_json::from_str(&office.status("-o json")).unwrap())
                    .filter(|status| holds(status) && rotations >= rotations_min)
            })
        };
    let is_everywhere = |status: &Value| status["progress"]["healthy"] == count;
    let publish = |name: &str| {
        office
            .desk
            .ok(&format!("skep fleet publish shop {name}.bundle --min-healthy 1s"))
    };
    publish("shop-1");
    rotate_until(&mut sites, 0, &is_everywhere);
    publish("shop-2");
    let status = rotate_until(&mut sites, 2, &|status| status["progress"]["isHalted"] == true);
    assert_eq!(
        status["sites"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|site| site["step"] != "Waiting")
            .count(),
        1
    );
    assert_has(
        &office.status(""),
        &["is halted in wave 1", "rolled back to release 1"],
    );
    office
        .desk
        .refuses("skep fleet publish shop shop-1.bundle", "sites refuse to go back");
    publish("shop-3");
    rotate_until(&mut sites, 0, &is_everywhere);

    sites
        .iter_mut()
        .skip(off)
        .step_by(3)
        .for_each(|site| site.start_server(0, &Loopback));
    let mut tried = 0;
    for (number, site) in sites.iter().enumerate() {
        site.wait_for_voters(1);
        assert_eq!(office.at(site, MAPS), format!("a=3 own=site-{number}"));
        tried += usize::from(office.at(site, "skep app history shop").contains("shop-2"));
        let [claim, first] = ["pvc/data", "configmap/a"].map(|name| {
            site.object(name)["metadata"]["resourceVersion"]
                .as_str()
                .unwrap()
                .parse::<u64>()
                .unwrap()
        });
        assert!(claim < first, "the claim is that of the first release");
    }
    assert_eq!(tried, 1);
    office.desk.prints(
        "skep fleet status --channel shop",
        &[&format!("is healthy on all {count} sites")],
    );
}

#[test]
fn a_broken_release_stays_in_the_first_wave_and_all_sites_end_on_the_good_one() {
    three_releases(3, "1s");
}

#[test]
fn twenty_sites_of_which_a_third_is_off_go_through_three_releases() {
    three_releases(20, "4s");
}

/// A way to a port that breaks after 150 kB of each answer; returns its own port, and the count of these bytes.
fn thin_link(port: u16) -> (u16, Arc<AtomicU64>) {
    let (listener, count) = (
        TcpListener::bind("127.0.0.1:0").unwrap(),
        Arc::<AtomicU64>::default(),
    );
    let (own, counted) = (listener.local_addr().unwrap().port(), count.clone());
    thread::spawn(move || {
        for site in listener.incoming().flatten() {
            let office = TcpStream::connect(("127.0.0.1", port)).unwrap();
            thread::scope(|scope| {
                scope.spawn(|| io::copy(&mut &site, &mut &office));
                counted.fetch_add(
                    io::copy(&mut (&office).take(150_000), &mut &site).unwrap_or(0),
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
    let office = Office::open();
    let ballast = format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: ballast}}, data: {{text: '{}'}}}}\n",
        BASE64_STANDARD.encode(noise(1, 600_000))
    );
    office.bundle("shop-1", &(release("1", 0) + &ballast), "");
    office.bundle("shop-2", &release("2", 0), "--since shop-1.bundle");
    office
        .desk
        .refuses("skep fleet publish shop shop-2.bundle", "publish that first");
    office.desk.refuses(
        "skep fleet publish shop shop-1.bundle --first nobody",
        "the channel has no site nobody",
    );
    office
        .desk
        .refuses("skep fleet publish bin shop-1.bundle", "has other files");
    office
        .desk
        .ok("skep fleet publish shop shop-1.bundle; skep fleet publish shop shop-2.bundle --min-healthy 0s");
    let (port, bytes) = thin_link(office.port);
    let site = office.site(
        "north",
        &format!("--channel https://127.0.0.1:{port}/shop --interval 1s"),
    );
    office.awaits("is healthy on all 1 sites");
    assert_eq!(office.at(&site, MAPS), "a=2 own=north");
    let (sent, size) = (
        bytes.load(Relaxed),
        office.desk.path("shop-1.bundle").metadata().unwrap().len(),
    );
    assert!(
        size < sent && sent < size * 3 / 2,
        "{sent} bytes for a bundle of {size}"
    );

    office.bundle("shop-3", &release("3", 0), "");
    office
        .desk
        .ok("skep fleet publish shop shop-3.bundle --min-healthy 0s");
    office.awaits("is healthy on all 1 sites");
    office.at(&site, "skep app rollback shop");
    office.awaits("is halted");

    office.desk.ok("skep fleet enroll shop north");
    eventually("the site is refused", WITHIN, || {
        office
            .at(&site, "skep app ls")
            .contains("has no site \"north\" with this token")
            .then_some(())
    });
    assert_eq!(office.at(&site, MAPS), "a=2 own=north");
}

#[test]
fn a_stick_brings_the_release_and_takes_the_report_back() {
    let office = Office::open();
    let (desk, stick) = (&office.desk, Disk::new(&office.desk.path("stick"), 16));
    office.bundle("shop-1", &release("1", 0), "");
    office.bundle("shop-2", &release("2", 0), "--since shop-1.bundle");
    let site = office.site(
        "north",
        &format!("--folder {} --interval 1s", stick.path().display()),
    );
    let says = |part: &str| {
        eventually(part, WITHIN, || {
            office
                .at(&site, "skep app ls; cat stick/north.report || true")
                .contains(part)
                .then_some(())
        });
    };
    says("Absent");
    desk.prints(
        "skep fleet enroll shop south; skep fleet publish shop shop-1.bundle; skep fleet stick shop stick north south",
        &["north: gets shop-1@", "south: gets no release yet"],
    );
    says(r#""health":"Healthy""#);
    desk.prints(
        "skep fleet stick shop stick south",
        &["north: report taken", "south: gets shop-1@"],
    );
    assert_has(
        &office.status(""),
        &["north Healthy shop-1@", "south Installing", "never"],
    );

    desk.ok("skep fleet publish shop shop-2.bundle");
    office.at(
        &site,
        r#"skep patch app shop --type merge -p '{"spec": {"source": {"suspend": true}}}'"#,
    );
    says("Suspended");
    desk.ok("skep fleet stick shop stick north");
    stick.cut();
    office.at(&site, "skep app sync shop --wait=false");
    says("Input/output error");
    assert_eq!(office.at(&site, MAPS), "a=1 own=north");
    stick.restart();
    eventually("the second release", WITHIN, || {
        (office.at(&site, MAPS) == "a=2 own=north").then_some(())
    });
}
