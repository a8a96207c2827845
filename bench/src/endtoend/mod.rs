//! End-to-end benchmark: applies Deployments to a server with thousands of simulated agents, until every pod is running.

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
    report::{Report, Row},
    sim_agents::{SimAgents, SimOptions},
    store::runtime,
};

/// Default numbers.
const NODES: usize = 5_000;
const PODS: usize = 100_000;

/// Pods per second.
const AIM: f64 = 10_000.0;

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
    add_rows(report, size, &seen);
    runtime.block_on(sims.stop());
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
    /// Processor time of the simulated agents and the client.
    agents_cpu: f64,
    server_mib: f64,
    log_mib: f64,
}

fn measure(runtime: &Runtime, server: &Server, sims: &SimAgents, workload: &Workload) -> Measurements {
    let watch = Delays::watch(runtime, server.client(runtime));
    let own = std::process::id();
    let server_cpu = cpu_seconds(server.pid());
    let agents_cpu = cpu_seconds(own);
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
        agents_cpu: cpu_seconds(own) - agents_cpu,
        server_mib: resident_mib(server.pid()),
        log_mib: mib(log.grown()),
    }
}

#[expect(clippy::cast_precision_loss, reason = "sizes of files are small")]
fn mib(bytes: u64) -> f64 {
    bytes as f64 / 1024.0 / 1024.0
}

fn add_rows(report: &mut Report, size: Size, seen: &Measurements) {
    let what = format!("{} nodes, {} pods", size.nodes, seen.pods);
    let row = |name: &str, ours: f64, peer: f64, unit: &'static str| Row {
        bench: "endtoend",
        row: format!("{what}: {name}"),
        ours,
        peer,
        unit,
        aim: 1.0,
    };
    let rate = seen.pods / seen.seconds;
    report.add_at_least(row("running, against the aim", rate, AIM, "/s"));
    for (name, times) in [
        ("created to bound", &seen.delays.bound),
        ("created to running", &seen.delays.running),
        ("bound to running", &seen.delays.started),
    ] {
        for (which, share) in [("p50", 0.5), ("p99", 0.99)] {
            let name = format!("{name}, {which}, against all pods at the aimed pace");
            report.add(row(&name, quantile(times, share), seen.pods / AIM, "s"));
        }
    }
    // The processor time that a server may use on one of two processors at the aimed rate.
    let budget = seen.pods / AIM;
    report.add(row(
        "processor time of the server, against one processor's",
        seen.server_cpu,
        budget,
        "s",
    ));
    report.add(row(
        "processor time of agents and client, against one processor's",
        seen.agents_cpu,
        budget,
        "s",
    ));
    report.add(row(
        "resident memory of the server, against 16 KiB a pod",
        seen.server_mib,
        seen.pods / 64.0,
        "MiB",
    ));
    report.add(row(
        "the log has grown, against 8 KiB a pod",
        seen.log_mib,
        seen.pods / 128.0,
        "MiB",
    ));
}
