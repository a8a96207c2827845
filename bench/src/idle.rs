//! Benchmark: memory, processor time, binary size and startup time of an idle `skep up`.

use std::{
    fs,
    time::{Duration, Instant},
};

use skep_tests::{Cluster, Engine, as_soon_as, skep_binary};

use crate::{
    process::{agent_mib, cpu_seconds},
    report::Report,
    rounds::wait,
};

const SETTLE: Duration = Duration::from_secs(5);
const WATCHED: Duration = Duration::from_secs(30);
const MIB: f64 = 1024.0 * 1024.0;

pub(crate) fn run(report: &mut Report) {
    let mut cluster = Cluster::prepare(Engine::shared());
    cluster.listen();
    let start = Instant::now();
    cluster.up();
    as_soon_as("the server serves", Duration::from_secs(30), || {
        (cluster.path("config").exists() && cluster.skep(&["get", "namespaces"]).code == 0).then_some(())
    });
    let ready_ms = start.elapsed().as_secs_f64() * 1000.0;
    cluster.wait_for_node();
    // Discovery and schemas are built at their first use.
    cluster.tool("kubectl").ok(&["explain", "pods"]);
    cluster.tool("kubectl").ok(&["get", "all", "--all-namespaces"]);
    wait(SETTLE);
    let before = cpu_seconds(cluster.pid());
    wait(WATCHED);
    let share = (cpu_seconds(cluster.pid()) - before) / WATCHED.as_secs_f64() * 100.0;
    let mut add = |row, figures, unit| report.add_limited("idle", row, figures, unit);
    let memory = agent_mib(cluster.pid(), &cluster.path(""));
    add("resident memory", [memory, 45.0], "MiB");
    add("processor time of one core", [share, 0.5], "%");
    add("from the first start until it answers", [ready_ms, 300.0], "ms");
    add("the program's file", [binary_mib(), 54.0], "MiB");
}

fn binary_mib() -> f64 {
    fs::metadata(skep_binary()).expect("skep is built").len() as f64 / MIB
}
