//! An upgrade that a site takes from its channel.

use std::fs;

use skep_tests::{Cluster, assert_contains, eventually, words};

use super::{
    SOON,
    release::{bundle, running},
};

#[test]
fn a_site_upgrades_itself_and_reports_a_program_that_crashes() {
    let cluster = Cluster::start();
    let (config, folder) = (cluster.path("config"), cluster.path("").display().to_string());
    let skep = |line: &str| cluster.skep(&words(&line.replace('~', &folder)));
    let bundles = [
        bundle(&config, "good", ""),
        bundle(&config, "crashing", "[ $1 = up ] && exit 3"),
    ];
    fs::create_dir(cluster.path("stick")).unwrap();
    skep("fleet enroll ~/channel north");
    let added = skep(
        "app add skep --folder ~/stick --site north --key ~/bundle.pub --upgrade-skep --cluster-admin --interval 1s",
    );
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
