//! End-to-end benchmark: applies Deployments to a server with hundreds of simulated agents, until every pod is running.

mod delays;
mod server;
mod workload;

use std::time::{Duration, Instant};

use delays::{Delays, quantile};
pub(crate) use server::Server;
use tokio::runtime::Runtime;
use workload::Workload;

use crate::{
    process::{cpu_seconds, resident_mib},
    report::Report,
    sim_agents::{SimAgents, SimOptions},
    store::runtime,
};

/// Default numbers.
const NODES: usize = 500;
const PODS: usize = 15_000;

/// The limit of the server's memory for the default numbers. A larger cluster may take more in proportion.
const MEMORY_MIB: f64 = 150.0;

/// Pods per second: what 70 engines can start.
const RATE_MIN: f64 = 1_000.0;

const PROGRESS_EVERY: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RUNNING_WITHIN: Duration = Duration::from_secs(900);

/// The size of a run.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    nodes: usize,
    pods: usize,
}

impl Size {
    pub(crate) fn new(nodes: Option<usize>, pods: Option<usize>) -> Self {
        Self {
            nodes: nodes.unwrap_or(NODES).max(1),
            pods: pods.unwrap_or(PODS).max(1),
        }
    }
}

pub(crate) fn run(report: &mut Report, size: Size) {
    add_rows(report, size, &observe(size));
}

fn observe(size: Size) -> Measurements {
    let runtime = runtime();
    let server = Server::start(&runtime);
    let workload = Workload::of(size.pods);
    let started = Instant::now();
    let sims = agents(&runtime, &server, size);
    server.wait_for_quiet(&runtime);
    eprintln!(
        "endtoend: one server that syncs its log, {} simulated agents of one process with a session over mutual TLS each \
         (they took {:.0} s to join); {} pods of {} deployments; a watch follows the pods of every tenth",
        size.nodes,
        started.elapsed().as_secs_f64(),
        workload.pods(),
        workload.deployments(),
    );
    let seen = measure(&runtime, &server, &sims, &workload);
    runtime.block_on(sims.stop());
    seen
}

fn agents(runtime: &Runtime, server: &Server, size: Size) -> SimAgents {
    let options = SimOptions {
        pods_max: u32::try_from(size.pods.div_ceil(size.nodes) * 4)
            .unwrap_or(u32::MAX)
            .max(110),
        ..SimOptions::default()
    };
    let token = server.plane.token("agent");
    let started = SimAgents::start(&server.plane.addresses, &token, size.nodes, options);
    runtime.block_on(started).expect("every agent has a session")
}

/// The results of a run.
struct Measurements {
    pods: f64,
    /// From the client's first request until the server counts all pods as running.
    seconds: f64,
    delays: Delays,
    server_cpu: f64,
    server_mib: f64,
    log_mib: f64,
}

fn measure(runtime: &Runtime, server: &Server, sims: &SimAgents, workload: &Workload) -> Measurements {
    let watch = Delays::watch(runtime, server.client(runtime));
    let server_cpu = cpu_seconds(server.pid());
    let mut log = server.log();
    let mut client = server.client(runtime);
    let start = Instant::now();
    runtime.block_on(workload.apply(&client));
    let mut reported_at = Instant::now();
    loop {
        let running = workload.running(runtime, &mut client);
        let bytes = log.grown();
        if running == workload.pods() {
            break;
        }
        assert!(
            start.elapsed() < RUNNING_WITHIN,
            "{running} of {} pods run: {:?}",
            workload.pods(),
            sims.stats()
        );
        if reported_at.elapsed() > PROGRESS_EVERY {
            reported_at = Instant::now();
            eprintln!(
                "endtoend: {:3.0} s: {running} run, {} were started by agents; server {:.1} s of processor time, {:.0} MiB; \
                 log {:.0} MiB",
                start.elapsed().as_secs_f64(),
                sims.stats().pods_started,
                cpu_seconds(server.pid()) - server_cpu,
                resident_mib(server.pid()),
                mib(bytes),
            );
        }
        runtime.block_on(async { tokio::time::sleep(POLL_INTERVAL).await });
    }
    let seconds = start.elapsed().as_secs_f64();
    #[expect(clippy::cast_precision_loss, reason = "counts of pods are small")]
    let pods = workload.pods() as f64;
    Measurements {
        pods,
        seconds,
        delays: watch.finish(runtime, workload.watched()),
        server_cpu: cpu_seconds(server.pid()) - server_cpu,
        server_mib: resident_mib(server.pid()),
        log_mib: mib(log.grown()),
    }
}

#[expect(clippy::cast_precision_loss, reason = "sizes of files are small")]
fn mib(bytes: u64) -> f64 {
    bytes as f64 / 1024.0 / 1024.0
}

fn add_rows(report: &mut Report, size: Size, seen: &Measurements) {
    let mut add = |row: &str, figures, unit| report.add_limited("endtoend", row, figures, unit);
    let seconds_max = seen.pods / RATE_MIN;
    let row = format!("until {} pods run on {} nodes", seen.pods, size.nodes);
    add(&row, [seen.seconds, seconds_max], "s");
    for (step, delays) in [("is bound", &seen.delays.bound), ("runs", &seen.delays.running)] {
        let row = format!("from a pod's creation until it {step}, p99");
        add(&row, [quantile(delays, 0.99), seconds_max], "s");
    }
    add("the server's processor time", [seen.server_cpu, seconds_max], "s");
    let scale = (seen.pods / PODS as f64).max(size.nodes as f64 / NODES as f64);
    add(
        "its resident memory",
        [seen.server_mib, MEMORY_MIB * scale.max(1.0)],
        "MiB",
    );
    add("growth of its log", [seen.log_mib, seen.pods / 128.0], "MiB");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// At a small size, which checks that the benchmark works, not how fast.
    #[test]
    fn every_pod_of_the_benchmark_runs_and_is_reported() {
        let size = Size::new(Some(70), Some(60));
        let seen = observe(size);
        let [bound, running] =
            [&seen.delays.bound, &seen.delays.running].map(|delays| quantile(delays, 0.99));
        assert!(
            bound <= running,
            "bound after {bound} s, running after {running} s"
        );
        let mut report = Report::default();
        add_rows(&mut report, size, &seen);
        assert!(
            report
                .markdown("endtoend")
                .contains("until 60 pods run on 70 nodes")
        );
    }
}
