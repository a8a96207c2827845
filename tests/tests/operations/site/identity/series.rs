//! A schedule that is not the latest writer of its series.

use skep_tests::assert_fails;

use super::{
    super::{founded, schedule},
    CLAIM, await_row, install, reboot, write,
};

#[test]
fn a_machine_from_an_old_image_saves_nothing_until_its_data_is_back_or_it_takes_over() {
    let mut site = founded();
    site.ok(1, &install("shop", CLAIM));
    write(&site, "shop", "monday");
    site.ok(
        1,
        &format!("{}skep backup now nightly", schedule("keep: {last: 1}")),
    );
    let mut restart = |commands: &str| {
        reboot(&mut site);
        site.ok(1, commands);
        assert!(site.up(1, "skep up"));
    };
    restart("cp -a /var/lib/skep image");
    write(&site, "shop", "friday");
    site.ok(1, "skep backup now nightly");

    let revert = |site: &mut skep_tests::Site| {
        reboot(site);
        site.ok(1, "rm -r /var/lib/skep; cp -a image /var/lib/skep");
        assert!(site.up(1, "skep up"));
        await_row(site, "shop", "monday");
        assert_fails(
            &site.run(1, "skep backup now nightly"),
            "which this copy of the schedule has not made",
        );
        site.until(1, "skep status | grep -- --take-over");
    };
    revert(&mut site);
    site.ok(1, "skep backup restore nightly -A --replace");
    await_row(&site, "shop", "friday");
    site.ok(1, "skep backup now nightly");

    revert(&mut site);
    site.ok(1, "skep backup now nightly --take-over; skep backup now nightly");
    site.until(1, "skep status --check");
}
