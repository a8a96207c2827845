//! Benchmark: three servers with 100,000 objects: startup, memory, writes during snapshots, lists, and a joining server.

mod fill;
mod objects;
mod peer;
mod servers;
mod snapshots;

use std::time::{Duration, Instant};

use peer::Peer;
pub(crate) use servers::{Cluster, POD_CIDR, Servers, bytes_below, client};
use skep_tests::Loopback;
use tokio::runtime::Runtime;

use crate::{
    process::resident_mib,
    report::{Report, Row},
    store::{SERVERS, runtime},
};

/// Default number.
const OBJECTS: usize = 100_000;

/// The limits.
const START_SECONDS: f64 = 3.0;
const MEMORY_MIB: f64 = 500.0;
const P99_RATIO: f64 = 2.0;

const MIB: f64 = 1024.0 * 1024.0;

/// Delay after the last write before memory is measured.
const SETTLE: Duration = Duration::from_secs(5);

pub(crate) fn run(report: &mut Report, objects: Option<usize>) {
    let objects = objects.unwrap_or(OBJECTS);
    let runtime = runtime();
    let mut bench = Bench { report };
    eprintln!(
        "scale: three servers each on loopback, {objects} objects: of ten, four running pods, three config maps, two secrets \
         and an old replica set; the same documents in etcd, without the pods' statuses"
    );
    let mut servers = Servers::start(&runtime);
    let (sims, filled) = fill::fill(&runtime, &servers, objects);
    let ours = measure(&mut bench, &runtime, &mut servers, objects);
    runtime.block_on(sims.stop());
    drop(servers);
    let (peer, peer_filled) = Peer::fill(&runtime, (0..objects).map(objects::object));
    bench.add(
        "filling, pods run in ours, against etcd",
        filled,
        peer_filled,
        "s",
        3.0,
    );
    bench.add(
        "list of all in pages of 500, against etcd",
        ours.list,
        peer.list(&runtime),
        "s",
        3.0,
    );
    let disk = bytes_below(peer.etcd.dir()) as f64 / MIB;
    bench.add(
        "log and snapshots of all on disk, against etcd",
        ours.disk,
        disk,
        "MiB",
        1.0,
    );
}

/// Results that are compared with etcd's.
struct SkepResults {
    list: f64,
    disk: f64,
}

fn measure(bench: &mut Bench<'_>, runtime: &Runtime, servers: &mut Servers, objects: usize) -> SkepResults {
    runtime.block_on(async { tokio::time::sleep(SETTLE).await });
    bench.memory("after filling", servers);
    let leader = servers.leader(runtime);
    let follower = (leader + 1) % SERVERS;
    let (count, list) = fill::list(runtime, servers, follower);
    assert!(
        count >= objects,
        "{count} objects are listed, {objects} were made"
    );
    let latencies = snapshots::measure(runtime, servers);
    eprintln!(
        "scale: {} writes, {} of them during snapshots of at most {:.1} s; the slowest took {:.0} ms",
        latencies.writes, latencies.writes_during, latencies.snapshot_seconds, latencies.worst
    );
    let row = "p99 of writes during snapshots, against that without";
    bench.add(row, latencies.during, latencies.without, "ms", P99_RATIO);
    bench.memory("after snapshots", servers);
    let disk = (servers.log_bytes() + servers.snapshot_bytes()) as f64 / MIB;
    bench.add(
        "snapshots on disk, a server, against the bound",
        servers.snapshot_bytes() as f64 / MIB / 3.0,
        1024.0,
        "MiB",
        1.0,
    );
    let revision = servers
        .info(runtime, leader)
        .expect("the leader answers")
        .revision;
    runtime.block_on(async { tokio::time::sleep(SETTLE).await });
    let start = servers.restart(runtime, follower, revision);
    bench.add(
        "start of a follower until it has all, against the bound",
        start,
        START_SECONDS,
        "s",
        1.0,
    );
    bench.memory("after a start", servers);
    let begun = Instant::now();
    servers.plane.add_server(&Loopback, &[]);
    servers.plane.wait_for_voters(SERVERS + 1);
    let joined = begun.elapsed().as_secs_f64();
    bench.add(
        "a fresh server joins and votes, against the bound",
        joined,
        10.0,
        "s",
        1.0,
    );
    SkepResults { list, disk }
}

struct Bench<'a> {
    report: &'a mut Report,
}

impl Bench<'_> {
    fn add(&mut self, row: &str, ours: f64, peer: f64, unit: &'static str, aim: f64) {
        self.report.add(Row {
            bench: "scale",
            row: row.to_owned(),
            ours,
            peer,
            unit,
            aim,
        });
    }

    fn memory(&mut self, when: &str, servers: &Servers) {
        let sizes = servers.pids().map(resident_mib);
        let largest = sizes.into_iter().fold(0.0, f64::max);
        let row = format!("resident memory {when}, the largest of three, against the bound");
        self.add(&row, largest, MEMORY_MIB, "MiB", 1.0);
    }
}
