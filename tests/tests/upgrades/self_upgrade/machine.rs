//! `skep up`, without a service manager.

use std::{fs, process::Command};

use skep_sys::file::{self, Durability};
use skep_tests::{Cluster, assert_contains, eventually, manifest, released};

use super::{
    SOON, WAIT_FOR_WEB,
    release::{backups, bundle, running},
};

fn restart(cluster: &mut Cluster, meanwhile: impl FnOnce(&Cluster)) {
    cluster.kill();
    eventually("the daemon dies with its supervisor", SOON, || {
        let lock = fs::File::open(cluster.path("data/server/LOCK")).expect("a lock file");
        (running(&cluster.path("data")).is_none() && lock.try_lock().is_ok()).then_some(())
    });
    meanwhile(cluster);
    cluster.up_and_wait();
}

#[test]
fn broken_releases_leave_the_last_one_that_worked_and_a_later_package_wins() {
    let mut cluster = Cluster::start();
    let config = cluster.path("config");
    let data = cluster.path("data");
    cluster.apply(&manifest::sleepers("web", 1));
    cluster.ok(WAIT_FOR_WEB);
    let containers = cluster.running_containers();
    let good = bundle(&config, "good", "");
    assert_contains(
        &cluster.ok(&["upgrade", &good, "--min-ready=0s"]),
        "Complete: 1 of 1",
    );
    assert_contains(&cluster.ok(&["upgrade", &good]), "has these programs already");

    for (name, prelude, timeout, cause) in [
        ("unfit", "exit 127", "5m", "does not run here"),
        (
            "crashing",
            "[ $1 = up ] && exit 3",
            "5m",
            "the last exit code was 3",
        ),
        (
            "hanging",
            "[ $1 = up ] && exec sleep 600",
            "1s",
            "was not ready within 1 s",
        ),
    ] {
        let broken = bundle(&config, name, prelude);
        let outcome = cluster.skep(&["upgrade", &broken, "--min-ready=0s", "--ready-timeout", timeout]);
        assert!(outcome.code == 1 && outcome.stdout.contains(cause), "{outcome:?}");
        assert_eq!(running(&data).as_deref(), Some("good"));
    }

    let package = cluster.path("skep");
    let mut install = Command::new("sh");
    install
        .args(["-c", r#"cp "$0" "$1" && echo later >>"$1""#])
        .arg(released::under_test())
        .arg(&package);
    assert!(install.status().unwrap().success());
    cluster.set_program(Some(&package));
    restart(&mut cluster, |_| {});
    assert_eq!(running(&data), None);
    assert_eq!(cluster.running_containers(), containers);
}

#[test]
fn a_restored_backup_does_not_start_the_upgrade_again() {
    let mut cluster = Cluster::start();
    let data = cluster.path("data");
    cluster.ok(&["create", "configmap", "kept"]);
    cluster.ok(&[
        "upgrade",
        &bundle(&cluster.path("config"), "next", ""),
        "--min-ready=0s",
    ]);
    cluster.ok(&["delete", "configmap", "kept"]);
    restart(&mut cluster, |cluster| {
        let aside = cluster.path("aside");
        fs::create_dir(&aside).unwrap();
        for directory in ["server", "programs"] {
            file::rename(data.join(directory), aside.join(directory), Durability::Cached).unwrap();
        }
        cluster.ok(&[
            "snapshot",
            "restore",
            &backups(&aside)[0],
            "--data-dir",
            data.to_str().unwrap(),
        ]);
    });
    assert_contains(
        &cluster.skep(&["upgrade", "status", "--wait"]).stdout,
        "Abandoned",
    );
    cluster.ok(&["get", "configmap", "kept"]);
    assert_eq!(running(&data), None);
}

#[test]
fn bad_requests_change_nothing_and_a_server_with_a_passphrase_is_not_restarted() {
    let cluster = Cluster::start();
    let data = cluster.path("data");
    let next = bundle(&cluster.path("config"), "next", "");
    assert_contains(
        &cluster.skep(&["upgrade", &next, "--pools=typo"]).stderr,
        "no node is in the pool `typo`",
    );
    assert_contains(
        &cluster.skep(&["upgrade", &next, "--ready-timeout=5s"]).stderr,
        "longer than --min-ready",
    );
    assert_contains(
        &cluster.ok(&["upgrade", &next, "--dry-run"]),
        "nodes without a pool (1)",
    );
    assert_contains(&cluster.skep(&["upgrade", "rollback"]).stderr, "has no upgrade");
    assert!(!data.join("programs").exists());
    let by_tag = "{apiVersion: skep.io/v1, kind: Upgrade, metadata: {name: other}, spec: {image: 'skep:2'}}";
    let refusal = cluster.try_apply(by_tag).stderr;
    assert_contains(&refusal, "must be `skep`");
    assert_contains(&refusal, "must name the programs by digest");

    let locked = cluster.skep_with_input(
        &["server", "lock", "--data-dir", data.to_str().unwrap()],
        "a long passphrase\n",
    );
    assert_eq!(locked.code, 0, "{locked:?}");
    assert_contains(&cluster.ok(&["upgrade", &next]), "a restart needs its passphrase");
    assert_eq!(running(&data), None);
}
