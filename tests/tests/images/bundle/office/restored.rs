//! A site that goes back to a snapshot, with its ledger of requests and its keys.

use skep_tests::{ControlPlane, Loopback};

use super::{super::applications::map, Publisher};

const OF_YORK: &str = "skep fleet status --channel shop --site york";

#[test]
fn a_restored_site_repeats_no_request_and_takes_the_new_key_when_asked_again() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let mut site = ControlPlane::on_loopback(1);
    publisher.release("shop-1", &map("a", "1"), "");
    publisher.subscribe(
        &site,
        "york",
        &format!("--channel {} --interval 1s", publisher.url),
    );
    publisher.awaits("is healthy on all 1 sites");
    publisher.at(&site, "skep snapshot save monday.snapshot");
    let trust = "skep fleet ask shop --site york trust bundle.pub new.pub";
    office.ok(&format!(
        "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out new.key; openssl pkey -in new.key -pubout -out new.pub; {trust}"
    ));
    let keys = format!("{OF_YORK} -o json | jq -r '\"keys: \\(.sites[0].report.details.keys | length)\"'");
    publisher.until(
        &format!("{keys}; {OF_YORK}"),
        &["keys: 2", "Done: trusted keys: 2"],
    );

    site.servers[0].kill();
    // The outcome has not reached the office, as on a stick that was lost.
    office.ok("flock shop sh -ec 'jq \".requests[-1].outcome = null\" shop/sites/york.json >again; mv again shop/sites/york.json'");
    let data = site.servers[0].data_dir();
    publisher.at(
        &site,
        &format!(
            "rm -r {0}; skep snapshot restore monday.snapshot --data-dir {0}",
            data.display()
        ),
    );
    site.start_server_with(0, &Loopback, &["--init"]);
    publisher.until(
        &format!("{keys}; {OF_YORK}"),
        &["keys: 1", "Refused: the site has been restored"],
    );
    office.refuses(&format!("{trust} --key new.key"), "it trusts another key");
    office.ok(trust);
    publisher.until(&keys, &["keys: 2"]);
}
