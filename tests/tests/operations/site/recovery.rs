//! Runs the numbered steps of the manual's page on recovery as they are written, and expects the output that it shows.

use skep_tests::{Site, assert_contains};

use super::{
    apps::{Flavour, Release, exec},
    founded, join, manual, schedule,
};

const PAGE: &str = include_str!("../../../../docs/operate/recovery.md");

#[test]
fn a_lost_quorum_is_regained() {
    let mut site = with_servers(3);
    with_shop(&site, 1);
    for machine in [2, 3] {
        site.destroy(machine);
    }
    site.boot(2);
    follow(&site, "Most servers are lost");
    assert_has_rows(&site, 2);
}

#[test]
fn a_server_that_was_given_up_and_a_removed_node_come_back() {
    let site = with_servers(2);
    for machine in [2, 1] {
        site.stop(machine);
    }
    site.ok(1, "skep server recover --the-others-are-lost");
    assert!(site.up(1, "skep up"));
    site.ok(1, "skep node remove m1 m2 --yes");
    follow(&site, "A server's own node was removed");
    follow(&site, "A former server joins again");
    site.until(1, "skep get node m2 | grep -w Ready");
}

#[test]
fn a_snapshot_file_is_restored() {
    let site = founded();
    site.ok(1, "skep snapshot save /mnt/monday.snapshot");
    follow(&site, "Restore a snapshot file");
}

#[test]
fn a_lost_disk_is_replaced() {
    let mut site = with_servers(3);
    with_shop(&site, 2);
    site.destroy(2);
    site.boot(2);
    follow(&site, "A machine's disk is lost");
    assert_has_rows(&site, 1);
}

#[test]
fn a_lost_site_comes_back_with_its_identity() {
    let mut site = with_servers(2);
    site.ok(
        1,
        "skep user add ada --file /mnt/ada --role view -A
        skep seal key --from-literal word=sesame >/mnt/sealed.yaml",
    );
    site.ok(1, &Flavour::StackDocker.install("mail", Release::default()));
    site.until(1, &exec("mail", "echo letters >/data/rows"));
    with_shop(&site, 2);
    for machine in [1, 2] {
        site.destroy(machine);
        site.boot(machine);
    }
    follow(&site, "The whole site is lost");
    assert_has_rows(&site, 1);
    assert_eq!(site.until(1, &exec("mail", "cat /data/rows")), "letters\n");
    assert_contains(
        &site.ok(2, "SKEP_CONFIG=/mnt/ada skep get pods -n shop -o wide"),
        "m2",
    );
    site.until(1, "skep apply -f /mnt/sealed.yaml; skep get secret key");
}

#[test]
fn a_damaged_repository_is_replaced() {
    let site = founded();
    with_shop(&site, 1);
    site.ok(
        1,
        "rm $(ls -S /mnt/backup/data/*/* | head -n 1); ! skep backup now nightly",
    );
    follow(&site, "The repository is damaged");
    site.ok(
        1,
        "skep stack rm --volumes shop; rm -r shop; skep backup restore nightly -n shop",
    );
    assert_has_rows(&site, 1);
}

/// With the files that an upgrade leaves, and one program for both releases.
#[test]
fn a_failed_upgrade_is_undone() {
    let site = founded();
    with_shop(&site, 1);
    site.ok(1, "cd /var/lib/skep; mkdir -p programs server/backups; skep snapshot save server/backups/before-upgrade-1234.snapshot; skep create namespace later");
    let containers = site.ok(1, "docker ps -q");
    follow(&site, "An upgrade has failed");
    assert_has_rows(&site, 1);
    assert_eq!(
        site.ok(1, "skep get namespace later --ignore-not-found; docker ps -q"),
        containers
    );
}

fn with_servers(count: u8) -> Site {
    let mut site = founded();
    for machine in 2..=count {
        assert!(join(&mut site, 1, machine, "server"));
    }
    site
}

/// A stack with a path on this machine, and a backup.
fn with_shop(site: &Site, machine: u8) {
    site.ok(machine, &Flavour::StackPath.install("shop", Release::default()));
    site.until(1, &exec("shop", "echo orders >/data/rows"));
    site.ok(1, &(schedule("") + "skep backup now nightly"));
}

fn assert_has_rows(site: &Site, workstation: u8) {
    assert_eq!(
        site.until(workstation, &exec("shop", "cat /data/rows")),
        "orders\n"
    );
}

fn follow(site: &Site, heading: &str) {
    let section = PAGE
        .split("\n## ")
        .find(|section| section.starts_with(heading))
        .expect("the section");
    manual::follow(site, section);
}
