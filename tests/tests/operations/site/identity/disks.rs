//! Paths that lead to another disk than before.

use skep_tests::{Site, assert_contains, assert_fails};

use super::{
    super::{founded, schedule},
    CLAIM, await_row, install, reboot, write,
};

const STACK: &str = "mkdir -p shop; cd shop; cat >compose.yaml <<END
services: {db: {image: '$IMAGE', entrypoint: [sh, -c, '[ -e /data/rows ] || echo new >/data/rows; exec sleep 9999'], stop_grace_period: 1s, restart: always, volumes: ['/srv/ssd/db:/data']}}
END
skep stack up --wait";

/// The loop device is another one each time.
fn plug(disk: &str, point: &str) -> String {
    format!(
        "[ -e {disk} ] || {{ truncate -s 400M {disk}; mkfs.ext4 -q {disk}; }}; mkdir -p {point}; mount -o loop {disk} {point}"
    )
}

#[test]
fn skep_waits_for_its_own_disk_and_ends_when_that_is_covered() {
    let mut site = Site::new();
    site.boot(1);
    site.ok(1, &plug("disk", "/var/lib/skep"));
    assert!(site.up(1, "skep up"));
    site.ok(1, &install("shop", CLAIM));
    write(&site, "shop", "orders");
    site.ok(1, "sync -f /var/lib/skep");
    reboot(&mut site);

    let start = "rm -f /run/ended; setsid sh -c 'skep up; touch /run/ended' >skep.log 2>&1 &";
    site.ok(1, start);
    site.until(
        1,
        "grep 'waiting for the data directory /var/lib/skep: .* is not mounted' skep.log",
    );
    assert_eq!(site.ok(1, "ls -A /var/lib/skep"), "");
    site.ok(1, &plug("disk", "/var/lib/skep"));
    await_row(&site, "shop", "orders");

    site.ok(1, &plug("other", "/var/lib/skep"));
    site.until(
        1,
        "[ -e /run/ended ] && grep 'now leads to another disk' skep.log",
    );
    site.ok(1, "pgrep -f '^sleep 9999'");
    site.ok(1, start);
    site.until(
        1,
        "grep 'another disk than that with its data is mounted' skep.log",
    );
    site.ok(
        1,
        "docker ps -aq | xargs docker rm -f; skep agent accept /var/lib/skep/",
    );
    site.until(1, "skep get namespace default && ! skep get namespace shop");
}

#[test]
fn a_stack_and_a_class_wait_for_their_late_disk() {
    let mut site = founded();
    site.ok(1, &plug("disk", "/srv/ssd"));
    site.ok(1, STACK);
    write(&site, "shop", "orders");
    let on_ssd = |namespace| {
        install(namespace, CLAIM).replace("spec: {accessModes", "spec: {storageClassName: ssd, accessModes")
    };
    site.ok(
        1,
        "skep apply -f - <<<'{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: ssd}, provisioner: skep.io/local, parameters: {path: /srv/ssd}}'",
    );
    site.ok(1, &format!("{}sync -f /srv/ssd", on_ssd("wiki")));
    reboot(&mut site);

    assert!(site.up(1, "skep up"));
    let status = site.until(1, "skep status | grep -B 2 'DataMisplaced'");
    assert_contains(
        &status,
        "its data is on the disk at /srv/ssd, which is not mounted",
    );
    site.until(
        1,
        "skep describe pods -n shop | grep 'skep agent accept /srv/ssd/db'",
    );
    site.ok(1, on_ssd("late").split("skep rollout").next().unwrap());
    site.until(
        1,
        "skep get events -A | grep '^late.*is not mounted' || skep describe pv | grep 'is not mounted'",
    );
    assert_eq!(site.ok(1, "ls -A ssd"), "");

    site.ok(1, &plug("disk", "/srv/ssd"));
    await_row(&site, "shop", "orders");
    await_row(&site, "late", "new");
    site.until(1, "skep status --check");
}

#[test]
fn a_backup_refuses_a_path_that_its_pod_does_not_see_and_one_command_accepts_a_new_disk() {
    let site = founded();
    site.ok(1, STACK);
    write(&site, "shop", "orders");
    site.ok(1, &format!("{}skep backup now nightly", schedule("")));

    site.ok(
        1,
        &format!(
            "cp -a ssd/db copy; {}; cp -a copy ssd/db",
            plug("disk", "/srv/ssd")
        ),
    );
    assert_fails(
        &site.run(1, "skep backup now nightly"),
        "a disk has been mounted at /srv/ssd",
    );
    site.until(1, "skep status | grep DataMisplaced");
    site.ok(1, "skep rollout restart -n shop deployment/db; skep rollout status -n shop deployment/db; skep backup now nightly");

    site.ok(
        1,
        &format!(
            "{}; cp -a copy ssd/db; skep rollout restart -n shop deployment/db",
            plug("other", "/srv/ssd")
        ),
    );
    site.until(
        1,
        "skep describe pods -n shop | grep 'another disk than that with its data'",
    );
    assert_fails(
        &site.run(1, "skep agent accept /srv/typo"),
        "no record of /srv/typo",
    );
    site.ok(1, "skep agent accept /srv/ssd/db");
    await_row(&site, "shop", "orders");

    site.ok(1, "cd shop; skep stack down; rm -r ../ssd/db");
    site.ok(1, STACK);
    await_row(&site, "shop", "new");
}
