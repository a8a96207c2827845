//! The dashboard in Chromium (the scripts of `tests/dashboard`), and the history behind `--at` and `skep changes`.

use std::{
    fs::{self, File},
    process::Command,
    time::SystemTime,
};

use nix::sched::{CloneFlags, setns};
use skep_api::Time;
use skep_tests::{Cluster, Engine, assert_contains, assert_fails, kubernetes::in_repository, words};

fn assert_passes(node: &mut Command, script: &str) {
    let status = node.arg(in_repository("tests/dashboard").join(script)).status();
    assert!(status.expect("node is installed: run ./dev test").success());
}

fn ok(cluster: &Cluster, line: &str) -> String {
    cluster.ok(&words(line))
}

#[track_caller]
fn assert_refused(cluster: &Cluster, line: &str, reason: &str) {
    assert_fails(&cluster.skep(&words(line)), reason);
}

fn now() -> Time {
    Time::default().plus(SystemTime::UNIX_EPOCH.elapsed().expect("a clock after 1970"))
}

#[test]
fn the_terminal_interprets_control_sequences() {
    assert_passes(&mut Command::new("node"), "screen.test.js");
}

#[test]
fn a_workload_s_status_follows_from_its_object() {
    assert_passes(&mut Command::new("node"), "status.test.js");
}

/// A cluster that is yet to start. It and this thread get a network namespace of their own: Chromium aborts requests when an
/// interface changes, as with other tests' pods.
fn isolated(engine: Engine) -> Cluster {
    let mut cluster = Cluster::prepare(engine);
    let name = cluster.engine.namespace().expect("a private engine");
    let namespace = File::open(format!("/run/netns/{name}")).expect("its namespace");
    setns(namespace, CloneFlags::CLONE_NEWNET).expect("the rights of root");
    cluster.listen();
    cluster
}

fn assert_passes_on(cluster: &Cluster, script: &str) {
    let mut node = Command::new("node");
    node.env("SKEP", cluster.command(&[]).get_program())
        .env("SKEP_CONFIG", cluster.path("config"))
        .env("SITE", cluster.path(""))
        .env("DOCKER_HOST", cluster.engine.host());
    assert_passes(&mut node, script);
}

#[test]
fn every_view_works_in_a_browser() {
    let mut cluster = isolated(Engine::own("dashboard", 57));
    cluster.up_and_wait();
    cluster.apply(include_str!("../../dashboard/cluster.yaml"));
    ok(&cluster, "rollout status deployment/web --timeout=120s");
    assert_refused(&cluster, "dashboard --duration 13h", "from 1m to 12h");
    assert_passes_on(&cluster, "views.test.js");
}

#[test]
fn a_browser_signs_in_with_a_password_or_a_provider() {
    let mut cluster = isolated(Engine::empty("login", 57));
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    fs::write(cluster.path("tls.crt"), own.cert.pem()).unwrap();
    fs::write(cluster.path("tls.key"), own.signing_key.serialize_pem()).unwrap();
    fs::write(cluster.path("secret"), "of-the-client\n").unwrap();
    let flags = format!(
        "--dashboard-listen 0.0.0.0:8443 --oidc-issuer-url https://127.0.0.1:9443 --oidc-client-id skep \
         --oidc-username-claim email --oidc-ca-file {} --oidc-client-secret-file {}",
        cluster.path("tls.crt").display(),
        cluster.path("secret").display()
    );
    cluster.set_args(&words(&flags));
    cluster.up_and_wait();
    assert_passes_on(&cluster, "login.test.js");
}

#[test]
fn each_user_finds_problems_edits_and_deletes() {
    let mut cluster = isolated(Engine::own("overview", 57));
    let channel = cluster.path("stores");
    cluster.set_args(&["--dashboard-channel", channel.to_str().unwrap()]);
    cluster.up_and_wait();
    assert_passes_on(&cluster, "site.test.js");
}

#[test]
fn the_first_page_of_5000_pods_takes_under_a_second() {
    let mut cluster = isolated(Engine::empty("scale", 57));
    cluster.up_and_wait();
    assert_passes_on(&cluster, "scale.test.js");
}

#[test]
fn history_survives_new_keys_and_a_crash() {
    let mut cluster = Cluster::start();
    ok(&cluster, "create configmap settings --from-literal=mode=old");
    let then = now();
    ok(&cluster, r#"patch configmap settings -p {"data":{"mode":"new"}}"#);
    ok(&cluster, "delete configmap settings");
    let rotate = format!(
        "server lock --rotate --data-dir {}",
        cluster.path("data").display()
    );
    ok(&cluster, &rotate);
    cluster.kill();
    ok(&cluster, &rotate);
    cluster.up_and_wait();

    assert_contains(&ok(&cluster, &format!("get configmaps --at {then}")), "settings");
    for read in [
        "get configmaps -o yaml",
        "get cm/settings -o yaml",
        "describe configmap sett",
    ] {
        assert_contains(&ok(&cluster, &format!("{read} --at {then}")), "old\n");
    }
    let changes = ok(&cluster, "changes cm/settings");
    assert_contains(&changes, "(skep)\n  data.mode: \"old\" -> \"new\"\n");
    assert_contains(&changes, "configmap/settings deleted by ");
    assert_refused(&cluster, "get pods --at 1d", "history begins at");
    assert_refused(&cluster, "dashboard", "--listen");
}

#[test]
fn history_obeys_roles_and_has_no_secret_values() {
    let cluster = Cluster::start();
    ok(
        &cluster,
        "create rolebinding reader --clusterrole view --user reader",
    );
    ok(
        &cluster,
        "create secret generic database --from-literal=password=swordfish",
    );
    ok(&cluster, "create configmap settings");
    assert_contains(&ok(&cluster, "get secret database -o yaml --at 0s"), "(not kept)");
    assert_contains(&ok(&cluster, "describe secret database --at 0s"), "(not kept)");
    assert_contains(&ok(&cluster, "changes"), "secret/database created");

    let seen = ok(&cluster, "changes --as reader");
    assert!(
        seen.contains("configmap/settings") && !seen.contains("database"),
        "{seen}"
    );
    for line in [
        "get secrets --at 0s",
        "describe secret database --at 0s",
        "changes secrets",
        "changes -A",
    ] {
        assert_refused(&cluster, &format!("{line} --as reader"), "forbidden");
    }
}
