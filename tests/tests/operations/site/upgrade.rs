//! `skep upgrade` of three machines under traffic, from the last release.

use std::fs;

use skep_api::format::NEWEST;
use skep_tests::{Site, released, skep_binary};

use super::traffic::{self, MACHINES};

#[test]
#[ignore = "copies the whole program to each machine: ./dev soak upgrade"]
fn no_request_is_lost_and_no_container_restarts() {
    let mut site = Site::new();
    site.install(&released::last_program());
    fs::copy(skep_binary(), site.shared("next")).expect("room for a copy");
    traffic::start(&mut site, "");
    let containers = || MACHINES.map(|machine| site.ok(machine, "docker ps -q | sort"));
    let before = containers();

    // The further byte makes it another program than the installed one.
    site.ok(
        1,
        "echo >>/mnt/next; /mnt/next bundle create -o skep.bundle --program $(dpkg --print-architecture)=/mnt/next",
    );
    site.ok(1, "skep upgrade skep.bundle");
    site.until(1, &format!("/mnt/next cluster-info | grep -w 'format {NEWEST}'"));
    for machine in MACHINES {
        site.ok(machine, "cmp /mnt/next /var/lib/skep/programs/skep");
    }
    assert_eq!(containers(), before);

    // The new programs have to take over the old ones' rules and routes.
    site.ok(
        1,
        "/mnt/next rollout restart deployment/web; /mnt/next rollout status deployment/web",
    );
    traffic::wait_for_answers(&site, traffic::requests(&site).len());
    assert_eq!(traffic::lost_requests(&site), Vec::<String>::new());
}
