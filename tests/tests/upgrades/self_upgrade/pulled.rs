//! An upgrade that a site takes from its source.

use std::fs;

use skep_tests::{Cluster, Outcome, assert_contains, eventually, words};

use super::{
    SOON,
    release::{bundle, running},
};

const ADD: &str = "app add skep --folder ~/stick --key ~/bundle.pub --upgrade-skep --cluster-admin";

/// Runs a command line in which `~` is the cluster's directory, whose `stick` exists.
fn shell(cluster: &Cluster) -> impl Fn(&str) -> Outcome {
    fs::create_dir(cluster.path("stick")).expect("a writable directory");
    let directory = cluster.path("").display().to_string();
    move |line| cluster.skep(&words(&line.replace('~', &directory)))
}

#[test]
fn a_site_upgrades_itself_and_reports_a_program_that_crashes() {
    let cluster = Cluster::start();
    let skep = shell(&cluster);
    let config = cluster.path("config");
    let bundles = [
        bundle(&config, "good", ""),
        bundle(&config, "crashing", "[ $1 = up ] && exit 3"),
    ];
    skep("fleet enroll ~/channel north");
    let added = skep(&format!("{ADD} --site north --interval 1s"));
    assert_contains(&added.stdout, "Absent");
    for (bundle, summary) in bundles
        .iter()
        .zip(["is healthy on all 1 sites", "the last exit code was 3"])
    {
        assert_contains(
            &skep(&format!("fleet publish ~/channel {bundle}")).stdout,
            "is published",
        );
        eventually(summary, SOON, || {
            skep("fleet stick ~/channel ~/stick north");
            skep("fleet status --channel ~/channel")
                .stdout
                .contains(summary)
                .then_some(())
        });
        assert_eq!(running(&cluster.path("data")).as_deref(), Some("good"));
    }
}

#[test]
fn a_sync_waits_for_the_upgrade_and_leaves_a_later_build_of_the_administrator() {
    let cluster = Cluster::start();
    let skep = shell(&cluster);
    let config = cluster.path("config");
    let runs = || running(&cluster.path("data"));
    fs::copy(
        bundle(&config, "offered", ""),
        cluster.path("stick/offered.bundle"),
    )
    .unwrap();
    let added = skep(&format!("{ADD} --interval 5s"));
    assert_contains(&(added.stdout + &added.stderr), "application skep is healthy");
    assert_eq!(runs().as_deref(), Some("offered"));

    assert_eq!(skep(&format!("upgrade {}", bundle(&config, "own", ""))).code, 0);
    assert_contains(&skep("app sync skep").stdout, "application skep is healthy");
    assert_eq!(runs().as_deref(), Some("own"));
}

#[test]
fn a_delta_that_leaves_a_newer_skep_out_is_rejected() {
    let cluster = Cluster::start();
    let skep = shell(&cluster);
    let stamp = format!("# \0skep release 99.0.0 format {}\0", skep_api::format::NEWEST);
    let base = bundle(&cluster.path("config"), "newer", &stamp);
    let program = format!("{}=~/newer", skep_image_registry::Platform::host().architecture);
    let created = skep(&format!(
        "bundle create --program {program} --since {base} -o ~/stick/delta.bundle"
    ));
    assert_eq!(created.code, 0, "{}", created.stderr);
    assert_contains(&skep(ADD).stderr, "it needs skep 99.0.0");
}
