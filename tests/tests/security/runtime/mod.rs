//! The Pod Security Standards, the claims of pods and images, and runtime alerts, on a real engine.

mod alerts;
mod claims;
mod standards;

use std::{fs, time::Duration};

use skep_tests::{Cluster, Engine, Outcome, SLEEPER, eventually, manifest, words};

const SOON: Duration = Duration::from_secs(120);

/// A cluster with an audit log, whose agent scans every second.
fn start() -> Cluster {
    let mut cluster = Cluster::prepare(Engine::shared());
    let log = cluster.path("audit.log");
    cluster.listen();
    cluster.set_args(&["--metrics-interval=1s", "--audit-log-path", log.to_str().unwrap()]);
    cluster.up_and_wait();
    cluster
}

fn run(cluster: &Cluster, line: &str) -> String {
    cluster.ok(&words(line))
}

/// A pod whose container has these further fields.
fn pod(name: &str, fields: &str) -> String {
    manifest::pod(name, &format!("{{name: main, image: '{SLEEPER}', {fields}}}"), "")
}

/// Repeats a command until it prints the text; returns all that it printed.
fn shows(cluster: &Cluster, line: &str, text: &str) -> String {
    eventually(&format!("skep {line} shows {text}"), SOON, || {
        let outcome = cluster.skep(&words(line));
        Some(outcome.stdout + &outcome.stderr).filter(|printed| printed.contains(text))
    })
}

/// Waits until the audit log has the text; returns the log.
fn audited(cluster: &Cluster, text: &str) -> String {
    eventually(&format!("the audit log has {text}"), SOON, || {
        fs::read_to_string(cluster.path("audit.log"))
            .ok()
            .filter(|log| log.contains(text))
    })
}

#[track_caller]
fn assert_prints(outcome: &Outcome, code: i32, text: &str) {
    assert!(
        outcome.code == code && outcome.stderr.contains(text),
        "{text}: {outcome:?}"
    );
}
