//! Sites and offices of the last release, each with the other end of this one.

use skep_tests::{ControlPlane, Loopback, released};

use super::{super::applications::map, Publisher};

const OF_YORK: &str = "skep fleet status --channel shop --site york";

impl Publisher {
    /// Sends two releases to `york` by its link, and to `bath` by a stick.
    fn ships_twice(&self, york: &ControlPlane, bath: &ControlPlane) {
        self.workstation.ok("mkdir stick");
        self.release("shop-1", &map("a", "1"), "--waves 100%");
        self.subscribe(york, "york", &format!("--channel {} --interval 1s", self.url));
        let stick = self.workstation.path("stick");
        self.subscribe(
            bath,
            "bath",
            &format!("--folder {} --interval 1s", stick.display()),
        );
        let carry = "skep fleet stick shop stick bath; skep fleet status --channel shop";
        self.until(carry, &["york Healthy shop-1@", "bath Healthy shop-1@"]);
        for site in [york, bath] {
            site.ok(&[
                "annotate",
                "app",
                "shop",
                "skep.io/share=logs",
                "skep.io/accept=logs",
                "--overwrite",
            ]);
        }
        self.release("shop-2", &map("a", "2"), "--waves 100%");
        self.until(carry, &["york Healthy shop-2@", "bath Healthy shop-2@"]);
        for site in [york, bath] {
            assert_eq!(site.object("configmap/a")["data"]["key"], "2");
        }
    }
}

#[test]
#[ignore = "needs the last release's program: ./dev soak released-fleet"]
fn its_sites_follow_this_office_and_share_more_only_when_told_to() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let [mut york, bath] = [(); 2].map(|()| {
        let mut site = ControlPlane::new();
        site.set_program(Some(&released::last_program()));
        site.add_server(&Loopback, &[]);
        site.wait_for_voters(1);
        site
    });
    publisher.ships_twice(&york, &bath);
    office.prints(
        "skep fleet publish shop shop-2.bundle --dry-run",
        &["bath, york: shares no copy"],
    );
    office.refuses(
        "skep fleet ask shop --site york logs default",
        "york is not asked",
    );

    york.ok(&["annotate", "app", "shop", "skep.io/share-"]);
    york.servers[0].kill();
    york.set_program(None);
    york.start_server(0, &Loopback);
    publisher.until("cat shop/sites/york.json", &["intervalSeconds"]);
    publisher.until(OF_YORK, &["york Healthy shop-2@"]);
    office.refuses("skep fleet open shop york -- true", "no copy of site york");
    york.ok(&["annotate", "app", "shop", "skep.io/share=state"]);
    publisher.until("skep fleet open shop york -- skep get configmap a", &["NAME"]);
}

#[test]
#[ignore = "needs the last release's program: ./dev soak released-fleet"]
fn its_office_serves_these_sites_and_this_one_goes_on_with_its_directory() {
    let publisher = Publisher::open_with(&Loopback, &released::last_program());
    let [york, bath] = [(); 2].map(|()| ControlPlane::on_loopback(1));
    publisher.ships_twice(&york, &bath);
    let status = format!("{} fleet status --channel shop", released::under_test().display());
    publisher.until(&status, &["york Healthy shop-2@", "bath Healthy shop-2@"]);
}
