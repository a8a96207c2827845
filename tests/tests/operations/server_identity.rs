//! The identity of a server whose disk was copied or partly lost, or which was removed from the cluster.

use std::{
    fs,
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use skep_sys::file::{self, Durability};
use skep_tests::{Background, Cluster, ControlPlane, Engine, Loopback, eventually, free_port};

const SOON: Duration = Duration::from_secs(60);

/// The error of a server that has to end by itself.
fn refused(cluster: &ControlPlane, args: &[&str]) -> String {
    let log = cluster.path("refused");
    let file = fs::File::create(&log).expect("a log");
    let mut command = cluster.command(&[&["server"][..], args].concat());
    let mut process = Background(
        command
            .stdout(Stdio::null())
            .stderr(file)
            .spawn()
            .expect("skep is built"),
    );
    let ended = eventually("the server ends", SOON, || {
        process.0.try_wait().expect("it is ours")
    });
    let output = fs::read_to_string(log).expect("its log");
    assert!(!ended.success(), "{output}");
    output
}

fn free_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").args(["-a"]).args([from, to]).status();
    assert!(copied.expect("cp is there").success());
}

#[test]
fn a_server_without_its_data_begins_no_new_cluster_and_goes_on_with_a_copy_of_the_state() {
    let mut cluster = ControlPlane::on_loopback(1);
    cluster.ok(&["create", "configmap", "kept", "--from-literal=a=b"]);
    let saved = cluster.path("state.snapshot").display().to_string();
    cluster.ok(&["snapshot", "save", &saved]);
    assert_eq!(cluster.servers[0].stop(), Some(0));
    let home = cluster.servers[0].data_dir();
    let data = home.join("server");
    let unmounted = home.join("unmounted");
    file::rename(&data, &unmounted, Durability::Cached).expect("its data");

    cluster.start_server(0, &Loopback);
    assert_eq!(cluster.servers[0].wait(), Some(1));
    let output = cluster.servers[0].log();
    assert!(output.contains("where that is a mount, mount it"), "{output}");
    assert!(!data.exists(), "nothing is made in its place");

    file::rename(&unmounted, &data, Durability::Cached).expect("its data");
    cluster.start_server(0, &Loopback);
    cluster.wait_for_voters(1);
    cluster.ok(&["get", "configmap", "kept"]);

    // The directory is lost together with the key that encrypted the server's certificate.
    assert_eq!(cluster.servers[0].stop(), Some(0));
    fs::remove_dir_all(&data).expect("its data");
    let home = home.display().to_string();
    cluster.ok(&["snapshot", "restore", &saved, "--data-dir", &home]);
    cluster.start_server(0, &Loopback);
    cluster.wait_for_voters(1);
    cluster.ok(&["get", "configmap", "kept"]);
    cluster.add_server(&Loopback, &[]);
    cluster.wait_for_voters(2);
}

#[test]
fn a_machine_of_its_own_begins_no_new_cluster_where_its_state_is_missing() {
    let mut cluster = Cluster::start_on(Engine::shared());
    cluster.ok(&["create", "configmap", "kept", "--from-literal=a=b"]);
    cluster.kill();
    let data = cluster.path("data/server");
    let unmounted = cluster.path("unmounted");
    file::rename(&data, &unmounted, Durability::Cached).expect("its data");
    cluster.up();
    eventually("the server names the missing data", SOON, || {
        cluster
            .log()
            .contains("where that is a mount, mount it")
            .then_some(())
    });
    cluster.kill();
    assert!(!data.exists(), "nothing is made in its place");
    file::rename(&unmounted, &data, Durability::Cached).expect("its data");
    cluster.up_and_wait();
    cluster.ok(&["get", "configmap", "kept"]);
}

#[test]
fn a_copy_of_a_server_does_not_run_beside_it() {
    let mut cluster = ControlPlane::on_loopback(2);
    assert_eq!(cluster.servers[1].stop(), Some(0));
    let copied = cluster.path("copy");
    copy(&cluster.servers[1].data_dir(), &copied);
    cluster.start_server(1, &Loopback);
    cluster.wait_for_voters(2);
    let copied = copied.display().to_string();
    let elsewhere = free_address();
    // With an address of its own, and with the command line of the original server.
    for advertised in [&elsewhere, &cluster.addresses[1]] {
        let directory = ["--name", "s1", "--data-dir", &copied];
        let address_flags = ["--listen", &elsewhere, "--advertise", advertised];
        let output = refused(&cluster, &[directory, address_flags].concat());
        assert!(
            output.contains("server 2 (s1) lives on another machine") && output.contains("--join"),
            "{output}"
        );
    }
    assert!(cluster.member("s1").contains(&cluster.addresses[1]));
    cluster.wait_for_voters(2);
}

#[test]
fn a_copy_of_a_server_ends_when_the_original_answers_late() {
    let mut cluster = ControlPlane::on_loopback(1);
    assert_eq!(cluster.servers[0].stop(), Some(0));
    let copied = cluster.path("copy");
    copy(&cluster.servers[0].data_dir(), &copied);
    cluster.start_server(0, &Loopback);
    cluster.wait_for_voters(1);
    let directory = copied.display().to_string();
    let elsewhere = free_address();
    for advertised in [&elsewhere, &cluster.addresses[0]] {
        cluster.servers[0].freeze();
        let mut command = cluster.command(&["server", "--name", "s0", "--data-dir", &directory]);
        command.args(["--listen", &elsewhere, "--advertise", advertised]);
        let mut process = Background(command.stdout(Stdio::null()).spawn().expect("skep is built"));
        eventually("the copy listens", SOON, || TcpStream::connect(&elsewhere).ok());
        cluster.servers[0].resume();
        let ended = eventually("the copy ends", SOON, || {
            process.0.try_wait().expect("it is ours")
        });
        let record = fs::read_to_string(copied.join("member.json")).expect("its identity");
        assert!(
            !ended.success() && record.contains(&cluster.addresses[0]),
            "{record}"
        );
    }
}

#[test]
fn a_new_server_with_the_address_of_a_living_one_is_refused_and_nobody_goes() {
    let cluster = ControlPlane::on_loopback(2);
    let token = cluster.token("server");
    let listen = free_address();
    let directory = cluster.path("new").display().to_string();
    let join = ["--join", &cluster.addresses[0], "--token", &token];
    let directory = ["--name", "new", "--data-dir", &directory];
    let address_flags = ["--listen", &listen, "--advertise", &cluster.addresses[1]];
    let output = refused(&cluster, &[join, directory, address_flags].concat());
    assert!(
        output.contains("server s1 answers at") && output.contains("--advertise"),
        "{output}"
    );
    cluster.wait_for_voters(2);
    assert_eq!(cluster.ok(&["member", "list"]).lines().count(), 3);
}

#[test]
fn a_server_that_was_removed_ends_alive_or_once_it_is_back() {
    let mut cluster = ControlPlane::on_loopback(4);
    cluster.servers[3].kill();
    let output = cluster.ok(&["member", "remove", "s3"]);
    assert!(output.contains("skep ca rotate"), "{output}");
    cluster.start_server(3, &Loopback);
    cluster.ok(&["member", "remove", "s2"]);
    for removed in [2, 3] {
        assert_eq!(
            cluster.servers[removed].wait(),
            Some(0),
            "{}",
            cluster.servers[removed].log()
        );
        let home = cluster.servers[removed].data_dir();
        assert!(home.join("server.left").exists());
        assert!(!home.join("member.json").exists());
    }
    cluster.wait_for_voters(2);
}
