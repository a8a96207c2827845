//! Stacks from Compose files on a real engine.

mod beside;
mod beside_help;
mod beside_networks;
mod beside_verbs;
mod config;
mod daily;
mod earlier;
mod examples;
mod lifecycle;
mod project;
mod verbs;

use std::time::Duration;

use serde_json::Value;
use skep_tests::{Cluster, Outcome};

const SOON: Duration = Duration::from_secs(120);
const WAIT: [&str; 2] = ["--detach=false", "--timeout=4m"];

/// The rows of `skep stack ps` or `skep stack services`.
fn rows(cluster: &Cluster, list: &str, stack: &str, filter: &str) -> Vec<Value> {
    let lines = cluster.ok(&["stack", list, stack, "--format=json", "--filter", filter]);
    lines
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// Runs a shell command in a pod of a service.
fn shell(cluster: &Cluster, stack: &str, service: &str, line: &str) -> Outcome {
    let pods = cluster.ok(&[
        "stack",
        "ps",
        "-q",
        stack,
        "-f",
        &format!("service={service}"),
        "-f",
        "state=Running",
    ]);
    let pod = pods.lines().next().expect("a running pod");
    cluster.skep(&["exec", "-n", stack, pod, "--", "sh", "-c", line])
}

/// The answer to a request from the cluster's node; empty if there is none.
fn get(cluster: &Cluster, url: &str) -> String {
    let mut curl = cluster.engine.command("curl");
    curl.args(["-s", "--noproxy", "*", "--max-time", "20", url]);
    String::from_utf8_lossy(&curl.output().unwrap().stdout).into_owned()
}
