//! Hook programs.

use std::fs;

use MachinePhase::{Deleting, Ordered, Requested, Running};
use skep_test_kit::node;
use tempfile::TempDir;

use super::*;

/// Machines are files. `calls` records the input of all calls but `list`.
const HONEST: &str = r#"
list() { printf '{"machines": [{"name": "foreign"}'; for m in *.up; do printf ', {"name": "%s"}' "${m%.up}"; done; echo ']}'; }
create() { touch "$MACHINE_NAME.up"; }
delete() { rm -f "$MACHINE_NAME.up"; }
cd "$(dirname "$0")"
[ "$1" = list ] || cat >>calls
"#;

/// `flaw` redefines functions of the honest program.
fn hook(flaw: &str, timeout: &str) -> (Fake, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let script = dir.path().join("hook");
    fs::write(&script, format!("{HONEST}{flaw}\n\"$1\"")).unwrap();
    (
        Fake::new(&format!(
            "{{hook: {{command: [/bin/sh, '{}'], timeout: {timeout}}}}}",
            script.display()
        )),
        dir,
    )
}

fn calls(dir: &TempDir) -> String {
    fs::read_to_string(dir.path().join("calls")).unwrap_or_default()
}

#[tokio::test]
async fn each_leader_continues_without_ordering_twice() {
    let (cluster, dir) = hook("", "1m");
    // The first leader ended before its call, the second before it had recorded the answer.
    for _ in 0..2 {
        cluster.set("a", Requested);
        assert_eq!(cluster.lead().await, "a Starting");
    }
    cluster.set("a", Deleting);
    cluster.set("foreign", Ordered);
    cluster.nodes.lock().unwrap().push(node("a").not_ready().build());
    assert_eq!((cluster.lead().await.as_str(), cluster.node("a")), ("", None));
    expect![[r#"
        {"action":"create","pool":"general","name":"a","zone":"","join":{"servers":["server.internal:7443"],"token":"sesame"}}
        {"action":"delete","pool":"general","name":"a","zone":"","join":null}
    "#]].assert_eq(&calls(&dir));
}

#[tokio::test]
async fn a_failed_order_is_cleaned_up_and_backs_off() {
    let (cluster, dir) = hook(
        "create() { touch a.up; echo \"no quota for $JOIN_TOKEN\" >&2; exit 3; }",
        "1m",
    );
    cluster.set("a", Ordered);
    assert_eq!(cluster.lead().await, "");
    assert!(!dir.path().join("a.up").exists());
    let backoff = cluster.status().backoffs.remove(0);
    assert_eq!(
        (backoff.until, backoff.message.as_str()),
        (
            at(160),
            "create has failed (exit status: 3): no quota for <token>"
        )
    );
}

#[tokio::test]
async fn a_call_that_hangs_is_killed_with_its_children_and_its_machine_awaited() {
    let (cluster, dir) = hook("create() { flock lock sleep 100; }", "5s");
    cluster.set("a", Ordered);
    assert_eq!(cluster.lead().await, "a Starting create has not ended within 5s");
    assert_eq!(calls(&dir).lines().count(), 1);
    let freed = tokio::process::Command::new("flock")
        .args(["-w", "30", "lock", "true"])
        .current_dir(&dir)
        .status()
        .await;
    assert!(freed.unwrap().success());
}

#[tokio::test]
async fn a_daemon_that_keeps_the_pipes_does_not_hold_the_call() {
    let (cluster, _dir) = hook("create() { while [ -e hook ]; do sleep 1; done & }", "1m");
    cluster.set("a", Ordered);
    assert_eq!(cluster.lead().await, "a Starting");
}

#[tokio::test]
async fn a_listing_that_is_nonsense_stops_all_calls() {
    for flaw in [
        "list() { :; }",
        "list() { echo '{}'; }",
        "list() { head -c 9000000 /dev/zero; }",
    ] {
        let (cluster, dir) = hook(flaw, "1m");
        cluster.set("a", Deleting);
        assert_eq!(
            (cluster.lead().await.as_str(), calls(&dir).as_str()),
            ("a Deleting", "")
        );
        assert!(
            cluster.status().conditions[0]
                .message
                .starts_with("list should print")
        );
    }
}

#[tokio::test]
async fn machines_are_not_forgotten_on_a_providers_word() {
    let (cluster, dir) = hook("delete() { :; }", "1m");
    fs::write(dir.path().join("listed.up"), "").unwrap();
    cluster.nodes.lock().unwrap().push(node("alive").build());
    for (name, phase) in [("unlisted", Running), ("listed", Deleting), ("alive", Deleting)] {
        cluster.set(name, phase);
    }
    expect!["unlisted Running, listed Deleting the provider still lists it, alive Deleting waiting for its node to fall silent"].assert_eq(&cluster.lead().await);
}

#[tokio::test]
async fn a_name_that_is_no_host_name_never_reaches_the_program() {
    let (cluster, dir) = hook("", "1m");
    cluster.set("a b", Deleting);
    assert!(cluster.lead().await.contains("the machine's name or zone"));
    assert_eq!(calls(&dir), "");
}
