//! The features of a machine after `skep upgrade`, and programs that start but have a broken one.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
};

use skep_tests::{Outcome, Site, assert_contains, skep_binary};

use super::{
    apps::{Flavour, Release, exec},
    found, founded, schedule,
};

const INGRESS: &str =
    "skep apply -n shop -f - <<<'{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: shop},
    spec: {defaultBackend: {service: {name: shop, port: {number: 80}}}}}'";

/// Makes the previous program one without probes, such as 1.0.0.
const WITHOUT_BASELINE: &str = "rm -f /var/lib/skep/programs/worked.json";

/// Gives the machine a use for every feature.
fn use_all_features(site: &Site) {
    pull(site, 1);
    site.ok(1, INGRESS);
    site.ok(1, &(schedule("") + "skep backup now nightly"));
    site.until(
        1,
        "skep get node m1 -o 'jsonpath={.status.ingress.httpPort}' | grep 80",
    );
}

fn pull(site: &Site, version: u32) {
    let release = Release {
        version,
        ..Release::default()
    };
    site.ok(1, &Flavour::Git.install("shop", release));
    site.until(1, &exec("shop", &format!("[ $VERSION = {version} ]")));
}

/// Upgrades to a script that runs `prelude` before it becomes the daemon.
fn upgrade(site: &Site, prelude: &str) -> Outcome {
    site.run(
        1,
        &format!(
            r#"cat >next <<'END'
#!/bin/bash
if [ $1 = up ]; then
{prelude}
fi
exec skep "$@"
END
rm -f next.bundle; skep bundle create -o next.bundle --program $(dpkg --print-architecture)=next
skep upgrade next.bundle --min-ready 0s"#
        ),
    )
}

#[track_caller]
fn assert_goes_back(site: &Site, prelude: &str, reason: &str) {
    let outcome = upgrade(site, prelude);
    assert_eq!(outcome.code, 1, "{outcome:?}");
    assert_contains(&outcome.stdout, &format!("the new program breaks {reason}"));
    site.ok(1, "[ /var/lib/skep/programs/skep -ef $(command -v skep) ]");
}

/// A prelude that takes a tool off the `PATH`.
fn without(tool: &str) -> String {
    format!(
        "mkdir -p /run/no-{tool}; for directory in ${{PATH//:/ }}; do ln -s $directory/* /run/no-{tool} 2>/dev/null; done
        rm /run/no-{tool}/{tool}; PATH=/run/no-{tool}"
    )
}

/// The next program is the real one: children that run a script's program again would not notice the script's mode.
#[test]
fn programs_of_mode_0700_pull_as_installed_and_as_stored() {
    let site = Site::new();
    let private = site.shared("private");
    fs::copy(skep_binary(), &private).expect("room for a copy");
    fs::set_permissions(&private, Permissions::from_mode(0o700)).expect("its owner");
    site.install(&private);
    let site = found(site);
    use_all_features(&site);

    site.ok(1, "cp /mnt/private next; echo >>next; skep bundle create -o next.bundle --program $(dpkg --print-architecture)=next");
    site.ok(1, "skep upgrade next.bundle --paused --min-ready 0s");
    site.until(1, "skep upgrade status | grep Staged");
    // As 1.0.0 stores it.
    site.ok(1, "chmod 700 /var/lib/skep/programs/*/skep");
    site.ok(1, "skep upgrade resume; skep upgrade status --wait");

    let modes = site.ok(1, "stat -L -c %a /mnt/private /var/lib/skep/programs/skep");
    assert_eq!(modes, "700\n755\n");
    let proven = site.ok(1, "grep -c 'a probe of the trial has succeeded' skep.log");
    assert_eq!(proven, "6\n", "{}", site.ok(1, "grep probe skep.log"));
    pull(&site, 2);
}

#[test]
fn after_a_release_without_probes_broken_pulls_roll_back_and_absent_remotes_do_not() {
    let site = founded();
    use_all_features(&site);
    let broken = format!("{WITHOUT_BASELINE}; export TMPDIR=/missing");
    assert_goes_back(&site, &broken, "pulls: cannot create /missing/");
    pull(&site, 2);

    site.ok(1, "mv /mnt/git /mnt/git.away; mv /mnt/backup /mnt/backup.away");
    assert_contains(&upgrade(&site, WITHOUT_BASELINE).stdout, "Complete: 1 of 1");
}

#[test]
fn each_broken_feature_rolls_back_unless_it_was_broken_before() {
    let site = founded();
    use_all_features(&site);
    let socket = "/var/lib/skep/agent/netd.sock";
    let blocks_netd =
        format!(r#"rm {socket}; mkdir {socket}; skep "$@"; code=$?; rmdir {socket}; exit $code"#);
    let taken_port = r#"set -- "$@" --ingress-http 127.0.0.1:8000"#;
    for (prelude, reason) in [
        (&*without("git"), "pulls: cannot run git"),
        (&without("restic"), "backups: restic is not installed"),
        (&blocks_netd, "DNS: skep netd"),
        (taken_port, "the Ingress proxy: port 8000"),
    ] {
        assert_goes_back(&site, prelude, reason);
    }
    pull(&site, 2);

    site.stop(1);
    assert!(site.up(1, "TMPDIR=/missing skep up"));
    site.until(1, "skep get node m1 | grep -w Ready");
    assert_contains(&upgrade(&site, "true").stdout, "Complete: 1 of 1");
}
