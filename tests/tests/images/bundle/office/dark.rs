//! Sites without a link, whose reports, copies and results travel on sticks.

use skep_tests::{Cluster, ControlPlane, Loopback, assert_contains};

use super::{super::applications::map, Publisher, till};

const OF_YORK: &str = "skep fleet status --channel shop --site york";

#[test]
fn a_stick_carries_a_copy_and_requests_that_no_other_site_can_read_or_replay() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let site = ControlPlane::on_loopback(1);
    publisher.release("shop-1", &map("honey-prices", "1"), "");
    let stick = office.path("stick");
    office.ok("mkdir stick");
    publisher.subscribe(
        &site,
        "york",
        &format!(
            "--folder {} --interval 1s --cluster-admin --share state --accept support-bundle",
            stick.display()
        ),
    );
    publisher.enroll("bath");
    office.ok("skep fleet stick shop stick york");
    publisher.until(
        "cat stick/york.report; ls stick",
        &[r#""revision":"shop-1@"#, r#""health":"Healthy""#, "york.copy"],
    );
    office.ok("cp -r stick monday; ! (cat stick/york.report; gzip -dcf stick/york.copy) | grep -a -e support-bundle -e honey");
    publisher.until(
        "skep fleet stick shop stick; skep fleet open shop york -- skep get configmaps",
        &["honey-prices"],
    );

    office.ok("skep fleet ask shop --site york support-bundle; skep fleet stick shop stick york");
    publisher.until(
        &format!("skep fleet stick shop stick york; {OF_YORK}"),
        &["Done: ", "/support-bundle-"],
    );
    publisher.knows_no_password();

    office.ok("mkdir forged; sed s/york/bath/ monday/york.report >forged/bath.report; jq -c 'del(.key, .signature) | .made = \"2999-01-01T00:00:00Z\"' monday/york.report >forged/york.report");
    office.prints(
        "skep fleet stick shop forged",
        &[
            "it was changed after it was signed",
            "the key of site york has not signed it",
        ],
    );

    publisher.release("shop-2", &map("honey-prices", "2"), "--first york");
    office.ok("skep fleet stick shop stick york");
    publisher.until(
        "cat stick/york.report",
        &[r#""revision":"shop-2@"#, r#""health":"Healthy""#],
    );
    office.ok("cp -r stick tuesday");
    publisher.at(&site, "skep app rollback shop");
    publisher.until(
        &format!("skep fleet stick shop stick; {OF_YORK}"),
        &["york Failed"],
    );
    office.prints(
        "skep fleet stick shop tuesday bath",
        &[
            "york: report dropped, as the channel has a later one",
            "is not due there yet",
        ],
    );
    office.refuses(OF_YORK, "york Failed");
}

/// The site does not poll, so only `skep app sync` reads the stick.
#[test]
fn a_courier_sees_a_release_fail_and_the_office_learns_what_still_runs() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let site = Cluster::start();
    office.ok("mkdir stick");
    publisher.release("shop-1", &till("one", "exec /start", ""), "");
    let flags = format!(
        "--folder {} --interval 24h --timeout 20s --cluster-admin",
        office.path("stick").display()
    );
    publisher.subscribe(&site, "york", &flags);
    publisher.at(
        &site,
        r#"skep patch app shop --type merge -p '{"spec": {"source": {"rollbackOnFailure": false}}}'"#,
    );
    let visit = || {
        office.ok("skep fleet stick shop stick york");
        publisher.at(
            &site,
            "skep app sync shop --timeout 30s && echo exit 0 || echo exit $?",
        )
    };
    let collect = format!("skep fleet stick shop stick; {OF_YORK}");

    assert_contains(&visit(), "application shop is healthy\nexit 0");
    publisher.until(&collect, &["york Healthy shop-1@"]);

    let broken = till("two", "exec /start", "")
        .replace("name: login", "name: payment")
        .replace("spec: {selector", "spec: {progressDeadlineSeconds: 5, selector");
    publisher.release("shop-2", &broken, "");
    assert_contains(&visit(), "exit 1");
    publisher.until(
        &collect,
        &[
            "york Failed shop-2@",
            "payment",
            "was last healthy with shop-1@",
            "has not rolled back",
        ],
    );
}

#[test]
fn a_delta_of_a_bundle_that_was_never_shipped_reaches_sites_by_link_and_by_stick() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let _builder = skep_tests::Engine::shared();
    let images = format!("--image {}", skep_tests::SLEEPER);
    publisher.bundle("shop-1", &map("a", "1"), "");
    publisher.bundle("complete-2", &map("a", "2"), &images);
    publisher.bundle(
        "shop-2",
        &map("a", "2"),
        &format!("{images} --since shop-1.bundle"),
    );
    publisher.bundle(
        "shop-3",
        &map("a", "3"),
        &format!("{images} --since complete-2.bundle"),
    );
    let publish = "skep fleet publish shop --min-healthy 0s --waves 100%";
    office.ok(&format!("{publish} shop-1.bundle; mkdir stick"));
    office.refuses(
        &format!("{publish} shop-3.bundle"),
        "whose images the channel does not have",
    );
    office.ok(&format!("{publish} shop-2.bundle; {publish} shop-3.bundle"));
    let sources = [
        ("york", format!("--channel {}", publisher.url)),
        ("bath", format!("--folder {}", office.path("stick").display())),
    ];
    for (name, source) in sources {
        let site = skep_tests::Cluster::start();
        publisher.subscribe(&site, name, &format!("{source} --interval 1s --cluster-admin"));
        office.ok("skep fleet enroll shop bath >/dev/null 2>&1; skep fleet stick shop stick bath");
        publisher.until(
            "skep fleet stick shop stick; skep fleet status --channel shop",
            &[&format!("{name} Healthy shop-3@")],
        );
    }
}
