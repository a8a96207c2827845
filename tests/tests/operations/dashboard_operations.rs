//! The dashboard's operations, from start to end in Chromium: the scripts of `tests/dashboard/operations`.

use std::{fs::File, process::Command};

use nix::sched::{CloneFlags, setns};
use skep_tests::{Cluster, Engine, kubernetes::in_repository};

/// Runs a script on a new cluster. `personas` are indexes into `PERSONAS` of `browser.js`; the variable of that name overrides them.
fn assert_passes(script: &str, net: u8, personas: &str) {
    // A network namespace of its own: Chromium aborts requests when an interface changes, as with other tests' pods.
    let mut cluster = Cluster::prepare(Engine::own(&format!("operate{net}"), net));
    let name = cluster.engine.namespace().expect("the engine is the test's own");
    let namespace = File::open(format!("/run/netns/{name}")).expect("it has a network namespace");
    setns(namespace, CloneFlags::CLONE_NEWNET).expect("the test runs as root");
    // An invitation needs an address that other machines could reach. This link leads nowhere.
    let uplink = "ip link add uplink up type veth peer name unplugged; ip link set unplugged up
        ip address add 192.0.2.1/24 dev uplink; ip route add default dev uplink";
    let linked = Command::new("sh").args(["-ec", uplink]).status();
    assert!(linked.expect("there is a shell").success());
    cluster.listen();
    cluster.up_and_wait();
    let status = Command::new("node")
        .arg(in_repository("tests/dashboard/operations").join(script))
        .env("SKEP", cluster.command(&[]).get_program())
        .env("SKEP_CONFIG", cluster.path("config"))
        .env("DOCKER_HOST", cluster.engine.host())
        .env(
            "PERSONAS",
            std::env::var("PERSONAS").as_deref().unwrap_or(personas),
        )
        .status();
    assert!(status.expect("node is installed: run ./dev test").success());
}

#[test]
fn a_stack_of_a_directory_is_edited_updated_rolled_back_and_removed() {
    assert_passes("stack.test.js", 231, "3");
}

#[test]
fn projects_manifests_and_bundles_are_uploaded() {
    assert_passes("uploads.test.js", 232, "0");
}

#[test]
fn backups_are_restored_nodes_drained_and_machines_invited() {
    assert_passes("machines.test.js", 233, "1,2");
}

#[test]
fn an_operation_has_only_the_upload_and_the_rights_of_its_user() {
    assert_passes("limits.test.js", 234, "");
}
