//! `skep upgrade` from the last release, under traffic, while a Git root, a stack, backups and a channel are at work.

use std::fs;

use skep_api::format::NEWEST;
use skep_tests::{Site, released, skep_binary};

use super::{
    apps::{Flavour, Release, SERVE_GIT, exec},
    schedule, traffic,
};

/// The first machine is the office too.
const OPEN_CHANNEL: &str = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out ca.crt -subj /CN=office \
  -addext subjectAltName=IP:192.168.99.1 -addext basicConstraints=CA:FALSE
skep fleet enroll channel store >password
setsid skep fleet serve channel --tls-cert ca.crt --tls-key tls.key >serve.log 2>&1 &";

const SUBSCRIBE: &str = "skep create secret generic channel -n till --from-file=password --from-file=ca.crt
skep app add till -n till --channel https://192.168.99.1:7460/channel --site store --secret channel --key ~/.skep/bundle.pub --cluster-admin --interval 5s";

const LAST_BACKUP: &str = "skep get backupschedule nightly -o 'jsonpath={.status.lastSuccess.backup}'";

/// The namespaces of the root, the stack, and the channel's application.
const APPS: [&str; 3] = ["root", "shop", "till"];

#[test]
#[ignore = "needs the program of the last release: ./dev soak upgrade"]
fn one_machine_goes_on_without_a_lost_request_or_a_restart() {
    upgrade(&[1]);
}

#[test]
#[ignore = "needs the program of the last release: ./dev soak upgrade"]
fn three_machines_go_on_without_a_lost_request_or_a_restart() {
    upgrade(&[1, 2, 3]);
}

fn upgrade(machines: &[u8]) {
    let site = at_work(machines);
    let containers = || {
        Vec::from_iter(
            machines
                .iter()
                .map(|machine| site.ok(*machine, "docker ps -q | sort")),
        )
    };
    let before = containers();
    let old_backup = site.ok(1, LAST_BACKUP);

    // The further byte makes it another program than the installed one.
    site.ok(
        1,
        "echo >>/mnt/next; /mnt/next bundle create -o skep.bundle --program $(dpkg --print-architecture)=/mnt/next",
    );
    site.ok(1, "skep upgrade skep.bundle");
    site.until(1, &format!("/mnt/next cluster-info | grep -w 'format {NEWEST}'"));
    for machine in machines {
        site.ok(*machine, "cmp /mnt/next /var/lib/skep/programs/skep");
    }

    // The new programs pull, deploy and back up what has not changed.
    site.install(&site.shared("next"));
    let last_backup = site.ok(1, LAST_BACKUP);
    site.ok(
        1,
        "skep app sync root -n root; skep app sync till -n till; cd shop; skep stack up --wait",
    );
    site.until(1, &format!("[ $({LAST_BACKUP}) != {last_backup} ]"));
    site.until(1, "skep status --check");
    assert_eq!(containers(), before);

    // They also have to take over the old ones' rules and routes.
    site.ok(
        1,
        "skep rollout restart deployment/web; skep rollout status deployment/web",
    );
    release(&site, 2);
    await_release(&site, 2);
    for name in APPS {
        assert_eq!(site.until(1, &exec(name, "cat /data/rows")), "orders\n", "{name}");
    }
    site.ok(1, &exec("shop", "echo mistake >/data/rows"));
    site.ok(
        1,
        &format!("skep backup restore nightly -n shop --backup {old_backup} --replace"),
    );
    assert_eq!(site.until(1, &exec("shop", "cat /data/rows")), "orders\n");

    traffic::wait_for_answers(&site, machines, traffic::requests(&site).len());
    assert_eq!(traffic::lost_requests(&site), Vec::<String>::new());
}

/// A site of the last release, which makes a backup each minute.
fn at_work(machines: &[u8]) -> Site {
    let mut site = Site::new();
    site.install(&released::last_program());
    fs::copy(skep_binary(), site.shared("next")).expect("room for a copy");
    traffic::start(&mut site, machines, "");
    for machine in machines {
        site.ok(*machine, SERVE_GIT);
    }
    site.ok(1, OPEN_CHANNEL);
    release(&site, 1);
    site.ok(1, &format!("skep create namespace till; {SUBSCRIBE}"));
    await_release(&site, 1);
    // The bundle has brought the image into the cluster's registry, so this deployment pins it.
    site.ok(1, "cd shop; skep stack up --wait");
    for name in APPS {
        site.until(1, &exec(name, "echo orders >/data/rows"));
    }
    let each_minute = schedule("keep: {last: 100}").replace("'@daily', suspend: true", "'* * * * *'");
    site.ok(1, &(each_minute + "skep backup now nightly"));
    site
}

/// Commits, deploys and publishes a version of the [`APPS`].
fn release(site: &Site, version: u32) {
    let release = Release {
        version,
        ..Release::default()
    };
    site.ok(1, &Flavour::Root.install("root", release));
    site.ok(1, &Flavour::StackJob.install("shop", release));
    let publish = format!(
        "skep bundle create --no-programs -f templates -o till-{version}.bundle; skep fleet publish ../channel till-{version}.bundle --min-healthy 1s"
    );
    site.ok(1, &(Flavour::Bundle.files("till", release) + &publish));
}

fn await_release(site: &Site, version: u32) {
    for name in APPS {
        site.until(1, &exec(name, &format!("[ $VERSION = {version} ]")));
    }
    site.until(
        1,
        &format!("skep fleet status --channel channel | grep 'Healthy *till-{version}'"),
    );
}
