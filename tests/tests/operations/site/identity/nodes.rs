//! Machines that have gone back to an older image, or exist twice.

use std::fs;

use skep_tests::Site;

use super::{
    super::{founded, join},
    CLAIM, await_row, install, write,
};

const GENERATION: &str = "skep get node m2 -o jsonpath='{.metadata.annotations.skep\\.io/generation}'";

/// A server that takes no pods, and an agent with the row `monday`.
fn server_and_agent() -> Site {
    let mut site = founded();
    assert!(join(&mut site, 1, 2, "node"));
    site.ok(1, &format!("skep cordon m1; {}", install("shop", CLAIM)));
    write(&site, "shop", "monday");
    site
}

/// Cuts the power, runs the commands, and starts skep without waiting for its session. Returns once skep has tried.
fn reboot(site: &mut Site, machine: u8, commands: &str) {
    site.cut_power(machine);
    site.boot(machine);
    site.ok(machine, commands);
    start(site, machine);
}

fn start(site: &Site, machine: u8) {
    site.ok(machine, ": >skep.log; setsid skep up >>skep.log 2>&1 &");
    site.until(machine, "grep -q 'session with the server' skep.log");
}

/// Takes the image `/mnt/image`, and waits until the node's generation has advanced beyond it.
fn take_image(site: &mut Site, machine: u8) {
    site.until(1, &format!("{GENERATION} | grep -v ^0-"));
    let before = site.ok(1, GENERATION);
    reboot(site, machine, "cp -a /var/lib/skep /mnt/image");
    site.until(1, &format!("{GENERATION} | grep -vF {}", before.trim()));
    site.until(
        2,
        "read -r _ number _ recorded <$(find /var/lib/skep -name node.generation); [ $number = $recorded ]",
    );
}

const REVERT: &str = "rm -rf /var/lib/skep; cp -a /mnt/image /var/lib/skep";

#[test]
fn a_node_from_an_old_image_starts_no_pod_until_it_is_accepted() {
    let mut site = server_and_agent();
    take_image(&mut site, 2);
    write(&site, "shop", "friday");
    reboot(&mut site, 2, REVERT);
    site.until(1, "skep status | grep 'skep node accept m2'");
    site.until(2, "grep 'are not started' skep.log");
    assert_eq!(site.ok(2, "docker ps -q"), "");
    assert_ne!(site.run(1, "skep volume backup db -n shop -o db.tar.gz").code, 0);

    site.ok(1, "skep node accept m2 | grep 'connected from 192.168.99.2'");
    await_row(&site, "shop", "monday");
    site.until(1, "skep status --check");
    reboot(&mut site, 2, "true");
    site.until(2, "grep -q 'session with the server established' skep.log");
}

#[test]
fn a_server_from_an_old_image_removes_no_pod_until_its_state_is_accepted() {
    let mut site = server_and_agent();
    take_image(&mut site, 1);
    site.ok(1, &install("later", "emptyDir: {}"));
    reboot(&mut site, 1, REVERT);
    site.until(1, "skep status | grep 'skep node accept --all'");
    site.ok(2, "docker ps | grep later");
    reboot(&mut site, 2, "true");
    site.until(2, "docker ps | grep later");

    site.ok(1, "skep node accept --all");
    site.until(2, "! docker ps | grep later");
    await_row(&site, "shop", "monday");
    site.until(1, "skep status --check");
}

#[test]
fn a_clone_is_refused_while_its_original_is_off_and_joins_as_a_new_node_after_a_reset() {
    let mut site = server_and_agent();
    take_image(&mut site, 2);
    write(&site, "shop", "friday");
    site.cut_power(2);
    site.boot(3);
    site.ok(3, REVERT);
    start(&site, 3);
    site.until(1, "skep status | grep '192.168.99.3 has an older copy'");
    site.boot(2);
    start(&site, 2);
    await_row(&site, "shop", "friday");

    site.cut_power(3);
    site.boot(3);
    site.ok(3, "skep reset --yes");
    site.cut_power(3);
    assert!(join(&mut site, 1, 3, "node"));
    site.until(1, "skep status --check");
    await_row(&site, "shop", "friday");
}

#[test]
fn a_connected_node_keeps_its_place_against_a_fresh_clone_and_an_acceptance() {
    let mut site = server_and_agent();
    site.boot(3);
    site.until(2, "rm -rf /mnt/image; cp -a /var/lib/skep /mnt/image");
    site.ok(3, REVERT);
    start(&site, 3);
    site.until(1, "skep status | grep 'node m2: .*192.168.99.3'");
    assert_eq!(
        site.ok(1, "skep node accept node/m2"),
        "node m2 is connected from 192.168.99.2\n"
    );
    await_row(&site, "shop", "monday");
    site.until(1, "skep describe node m2 | grep Refused");
    assert_ne!(site.run(3, "grep established skep.log").code, 0);
}

/// Runs the manual's commands on a machine that has founded a cluster, and starts two sites from its image.
#[test]
fn each_machine_from_a_golden_image_founds_a_cluster_of_its_own() {
    let page = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operate/disks.md")).unwrap();
    let reset = page
        .lines()
        .map(str::trim)
        .find(|line| line.starts_with("skep reset"));
    let mut site = founded();
    site.ok(1, &install("shop", "emptyDir: {}"));
    let identity = "skep get namespace kube-system -o jsonpath='{.metadata.uid}'";
    let mut clusters = vec![site.ok(1, identity)];
    site.stop(1);
    site.ok(1, reset.unwrap());
    site.ok(1, "mkdir -p /var/lib/skep; cp -a /var/lib/skep /mnt/image; cp -a $(dirname ${SKEP_CONFIG:-~/.skep/config}) /mnt/config");
    assert_eq!(
        site.ok(
            1,
            "docker ps -aq; grep -rl 'PRIVATE KEY' /mnt/image /mnt/config || true"
        ),
        ""
    );
    for machine in [2, 3] {
        site.boot(machine);
        site.ok(machine, &format!("{REVERT}; config=$(dirname ${{SKEP_CONFIG:-~/.skep/config}}); rm -rf $config; cp -a /mnt/config $config"));
        assert!(site.up(machine, "skep up"));
        site.until(machine, &format!("skep get node m{machine} | grep -w Ready"));
        clusters.push(site.ok(machine, identity));
    }
    clusters.sort();
    clusters.dedup();
    assert_eq!(clusters.len(), 3);
}

#[test]
fn a_stack_from_elsewhere_names_the_volume_that_compose_has_left_on_a_node() {
    let mut site = founded();
    assert!(join(&mut site, 1, 2, "node"));
    site.ok(2, "docker volume create shop_data");
    site.ok(
        1,
        "mkdir shop; echo \"{services: {db: {image: '$IMAGE', command: sleep 999, volumes: ['data:/data', 'logs:/logs']}}, volumes: {data: {}, logs: {}}}\" >shop/compose.yaml",
    );
    let output = site.ok(1, "cd shop; skep stack up --dry-run 2>&1");
    assert!(
        output.contains("node m2 has the Docker volume shop_data") && !output.contains("shop_logs"),
        "{output}"
    );
}
