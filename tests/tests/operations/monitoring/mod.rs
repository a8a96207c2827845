//! Usage of real containers: in skep's commands, in kubectl, in Prometheus, and on every server.

mod commands;
mod prometheus;
mod servers;

use std::time::Duration;

use skep_tests::{Cluster, words};

const SOON: Duration = Duration::from_secs(120);
const EVERY_SECOND: &str = "--metrics-interval=1s";

/// A cluster that runs `shop.yaml`.
fn shop(flags: &[&str]) -> Cluster {
    let cluster = Cluster::start_listening(&[flags, &[EVERY_SECOND]].concat());
    cluster.apply(include_str!("shop.yaml"));
    cluster.ok(&words("rollout status deployment/web --timeout=120s"));
    cluster.ok(&words("wait --for=condition=Ready pod/client --timeout=120s"));
    cluster
}

/// The first amount with this unit in the row that has the cell `name`.
fn amount(table: &str, name: &str, unit: &str) -> Option<u64> {
    let row = table.lines().map(words).find(|row| row.contains(&name))?;
    row.iter().find_map(|cell| cell.strip_suffix(unit)?.parse().ok())
}
