//! Benchmark of the store under load: three servers of skep beside three members of etcd.

mod client;
mod cluster;
mod etcd;
mod fan;
mod lean;
mod load;
pub(crate) mod wire;

use std::time::Duration;

pub(crate) use client::Client;
pub(crate) use cluster::{Cluster, SERVERS, admin};
pub(crate) use etcd::Etcd;
use load::{Spread, Work};
use tokio::runtime::{Builder, Runtime};

use crate::{
    process::{cpu_seconds, resident_mib},
    report::{Report, Row},
    rounds::median,
};

const CLIENTS: [(usize, f64); 3] = [(1, 1.0), (64, 2.0), (512, 2.0)];
const TIME: Duration = Duration::from_secs(8);
const WARM_UP: Duration = Duration::from_secs(1);
const MIB: &str = "MiB";

/// The figures of skep and etcd.
type Pair = [f64; 2];

pub(crate) fn run(report: &mut Report, rounds: Option<usize>) {
    let runtime = load_runtime();
    let clusters = filled(&runtime);
    let rounds = rounds.unwrap_or(3);
    for (clients, aim) in CLIENTS {
        for to_leader in [true, false] {
            writes(report, &runtime, &clusters, (clients, to_leader), aim, rounds);
        }
    }
    reads(report, &runtime, &clusters, rounds);
    memory(report, &clusters);
    watchers(report, &runtime, &clusters, rounds);
}

/// The part of [`run`] with 64 clients at the leader.
pub(crate) fn usual_writes(report: &mut Report, rounds: usize) {
    let runtime = load_runtime();
    let clusters = filled(&runtime);
    let (clients, aim) = CLIENTS[1];
    writes(report, &runtime, &clusters, (clients, true), aim, rounds);
    memory(report, &clusters);
}

fn filled(runtime: &Runtime) -> [Cluster; 2] {
    let clusters = [Cluster::skep(), Cluster::etcd()];
    eprintln!(
        "store: three servers each on loopback, TLS 1.3 with client and server certificates between all, every write on a \
         majority's disks before it is acknowledged; the same client for both (gRPC on one thread, one connection for 64 \
         clients, 256-byte values, {} objects that are replaced over and over), rounds in turn",
        load::OBJECTS
    );
    for cluster in &clusters {
        cluster.leader(runtime);
        runtime.block_on(load::fill(cluster));
        runtime.block_on(load::rate(cluster, Work::Write, 64, Spread::All, WARM_UP));
    }
    clusters
}

/// The runtime for clients, the same for both.
pub(crate) fn runtime() -> Runtime {
    skep_pki::install_crypto();
    Runtime::new().expect("a runtime")
}

/// A single-threaded runtime for load, which leaves the processors to the servers.
fn load_runtime() -> Runtime {
    skep_pki::install_crypto();
    Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("a runtime")
}

fn writes(
    report: &mut Report,
    runtime: &Runtime,
    clusters: &[Cluster; 2],
    (clients, to_leader): (usize, bool),
    aim: f64,
    rounds: usize,
) {
    let mut cpu = [Vec::new(), Vec::new()];
    let rates = medians(rounds, |index| {
        let cluster = &clusters[index];
        let (leader, _) = cluster.leader(runtime);
        let spread = if to_leader {
            Spread::Leader(leader)
        } else {
            Spread::All
        };
        let before = cpu_of(cluster);
        let rate = runtime.block_on(load::rate(cluster, Work::Write, clients, spread, TIME));
        cpu[index].push((cpu_of(cluster) - before) / (rate * TIME.as_secs_f64()) * 1e6);
        rate
    });
    let plural = if clients == 1 { "client" } else { "clients" };
    let where_to = if to_leader { "the leader" } else { "all servers" };
    let row = format!("writes of {clients} {plural} at {where_to}, against etcd");
    report.add_at_least(pair(row, rates, "/s", aim));
    let row = "the servers' processor time for each".to_owned();
    report.add(pair(row, cpu.map(|mut cpu| median(&mut cpu)), "us", 1.0));
}

fn reads(report: &mut Report, runtime: &Runtime, clusters: &[Cluster; 2], rounds: usize) {
    let rates = medians(rounds, |index| {
        runtime.block_on(load::rate(&clusters[index], Work::Read, 64, Spread::All, TIME))
    });
    let row = "linearizable reads a second, 64 clients at all servers, against etcd".to_owned();
    report.add_at_least(pair(row, rates, "/s", 1.0));
}

fn watchers(report: &mut Report, runtime: &Runtime, clusters: &[Cluster; 2], rounds: usize) {
    let mut late = [Vec::new(), Vec::new()];
    let middle = medians(rounds, |index| {
        let delays = runtime.block_on(fan::delays(&clusters[index]));
        late[index].push(delays[delays.len() * 99 / 100]);
        delays[delays.len() / 2]
    });
    let late = late.map(|mut late| median(&mut late));
    let row = |part: &str| format!("1000 watchers of an object, delay {part}, against etcd");
    report.add(pair(row("p50"), middle, "ms", 1.0));
    report.add(pair(row("p99"), late, "ms", 1.0));
}

fn memory(report: &mut Report, clusters: &[Cluster; 2]) {
    let largest = |cluster: &Cluster| {
        let sizes = (0..SERVERS).map(|server| resident_mib(cluster.pid(server)));
        sizes.fold(0.0, f64::max)
    };
    let sizes = [largest(&clusters[0]), largest(&clusters[1])];
    let row = "resident memory of the largest server afterwards".to_owned();
    report.add(pair(row, sizes, MIB, 1.0));
}

fn cpu_of(cluster: &Cluster) -> f64 {
    (0..SERVERS).map(|server| cpu_seconds(cluster.pid(server))).sum()
}

/// Measures both in turn, this many times.
fn medians(rounds: usize, mut measure: impl FnMut(usize) -> f64) -> Pair {
    let mut figures = [Vec::new(), Vec::new()];
    for _ in 0..rounds.max(1) {
        for (index, figures) in figures.iter_mut().enumerate() {
            figures.push(measure(index));
        }
    }
    figures.map(|mut figures| median(&mut figures))
}

fn pair(row: String, [ours, peer]: Pair, unit: &'static str, aim: f64) -> Row {
    Row {
        bench: "store",
        row,
        ours,
        peer,
        unit,
        aim,
    }
}
