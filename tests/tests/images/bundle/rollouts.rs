//! A fleet of which a third is off at any time goes through three releases; the second is broken.

use std::time::{Duration, Instant};

use serde_json::Value;
use skep_tests::{Cluster, Engine, Lan, SLEEPER, eventually};

use super::{
    WITHIN,
    applications::{CLAIM, MAPS, map},
    assert_has,
    channels::{Publisher, Site},
};

/// Switches another third of the sites off after each period.
struct Rotation<'a, S> {
    publisher: &'a Publisher,
    sites: &'a mut [S],
    period: Duration,
    off: usize,
}

impl Site for Cluster {
    fn config(&self) -> std::path::PathBuf {
        self.path("config")
    }

    fn switch_off(&mut self) {
        self.kill();
        for container in self.engine.docker_lines(&["ps", "--quiet"]) {
            self.engine.docker(&["kill", &container]);
        }
    }

    fn switch_on(&mut self) {
        self.up();
    }
}

impl<S: Site> Rotation<'_, S> {
    fn third(&mut self) -> impl Iterator<Item = &mut S> {
        self.sites.iter_mut().skip(self.off).step_by(3)
    }

    /// Publishes a bundle, and rotates until the channel's status `holds`.
    fn roll_out(&mut self, bundle: &str, rotations_min: usize, holds: impl Fn(&Value) -> bool) -> Value {
        let publisher = self.publisher;
        let mut rotations = 0;
        let mut switched = Instant::now();
        publisher.workstation.ok(&format!(
            "skep fleet publish shop {bundle}.bundle --min-healthy 1s"
        ));
        eventually("the rollout settles", self.period * 30, || {
            if switched.elapsed() > self.period {
                self.third().for_each(S::switch_on);
                (self.off, rotations, switched) = ((self.off + 1) % 3, rotations + 1, Instant::now());
                self.third().for_each(S::switch_off);
                assert!(rotations < 20, "{}", publisher.status(""));
            }
            Some(serde_json::from_str(&publisher.status("-o json")).unwrap())
                .filter(|status| holds(status) && rotations >= rotations_min)
        })
    }
}

/// The office has the bundles `shop-1` to `shop-3`, and the sites are called `site-0` and so on. All are on at the end.
pub(super) fn three_releases<S: Site>(publisher: &Publisher, sites: &mut [S], period: Duration) {
    let count = sites.len();
    let is_everywhere = |status: &Value| status["progress"]["healthy"] == count;
    let mut rotation = Rotation {
        publisher,
        sites,
        period,
        off: 0,
    };
    rotation.third().for_each(S::switch_off);
    rotation.roll_out("shop-1", 0, is_everywhere);
    let status = rotation.roll_out("shop-2", 2, |status| status["progress"]["isHalted"] == true);
    let steps = status["sites"]
        .as_array()
        .unwrap()
        .iter()
        .map(|site| &site["step"]);
    assert_eq!(steps.filter(|step| *step != "Waiting").count(), 1);
    assert_has(
        &publisher.status(""),
        &["is halted in wave 1", "rolled back to release 1", "(rejected)"],
    );
    publisher
        .workstation
        .refuses("skep fleet publish shop shop-1.bundle", "sites refuse to go back");
    rotation.roll_out("shop-3", 0, is_everywhere);
    rotation.third().for_each(S::switch_on);

    let mut tried = 0;
    for (number, site) in sites.iter().enumerate() {
        let own = format!("a=3 own=site-{number}");
        eventually(&own, WITHIN, || {
            (publisher.at(site, &format!("{MAPS} || true")) == own).then_some(())
        });
        tried += usize::from(publisher.at(site, "skep app history shop").contains("shop-2"));
    }
    assert_eq!(tried, 1);
    let summary = format!("is healthy on all {count} sites");
    eventually(&summary, WITHIN, || {
        publisher.status("").contains(&summary).then_some(())
    });
}

/// Its container adds a line to the claim at each start, and then runs `rest`. It has no probe.
fn release(version: &str, rest: &str) -> String {
    let container = format!(
        "{{name: till, image: '{SLEEPER}', command: [sh, -c, 'echo {version} $key >>/data/starts; {rest}'], \
         envFrom: [{{configMapRef: {{name: own}}}}], volumeMounts: [{{name: data, mountPath: /data}}]}}"
    );
    let till = format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: till}}, spec: {{strategy: {{type: Recreate}}, selector: {{matchLabels: {{app: till}}}}, \
         template: {{metadata: {{labels: {{app: till}}}}, spec: {{containers: [{container}], volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}]}}}}}}}}\n"
    );
    [&map("a", version), &map("own", "none"), &till, CLAIM].concat()
}

/// Each site is a network namespace with an empty engine, which gets the image from the bundles.
#[test]
fn twenty_machines_of_which_a_third_is_off_keep_their_data_through_three_releases() {
    let lan = Lan::new();
    let _builder = Engine::shared();
    let publisher = Publisher::open(&lan);
    for (name, version, rest) in [
        ("shop-1", "1", "exec /start"),
        ("shop-2", "broken", "exit 1"),
        ("shop-3", "3", "exec /start"),
    ] {
        publisher.bundle(name, &release(version, rest), "");
    }
    let flags = format!(
        "--channel {} --cluster-admin --interval 8s --timeout 40s",
        publisher.url
    );
    let mut sites = Vec::from_iter((0..20).map(|number| {
        let site = Cluster::start_on(lan.empty_machine(number).engine);
        let name = format!("site-{number}");
        publisher.enroll(&name);
        publisher.follow(&site, &name, &flags);
        site
    }));
    three_releases(&publisher, &mut sites, Duration::from_secs(45));

    let mut broken = 0;
    for (number, site) in sites.iter().enumerate() {
        let starts = eventually("the till runs", WITHIN, || {
            let read = site.skep(&["exec", "deployment/till", "--", "cat", "/data/starts"]);
            (read.code == 0).then_some(read.stdout)
        });
        let mut starts = Vec::from_iter(
            starts
                .lines()
                .map(|line| line.replace(&format!(" site-{number}"), "")),
        );
        starts.dedup();
        if starts != ["1", "3"] {
            assert_eq!(starts, ["1", "broken", "1", "3"], "site-{number}");
            broken += 1;
        }
    }
    assert_eq!(broken, 1);
}
