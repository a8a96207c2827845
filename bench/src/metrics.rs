//! Benchmark: an agent's reading of 110 real pods, and a server's window for a large cluster.

use std::{process::Command, time::Duration};

use prost::Message;
use skep_api::Object;
use skep_observe_metrics::Window;
use skep_proto::{ContainerUsage, NetworkCounters, NetworkUsage, PodUsage, Usage, UsageReport};
use skep_state::{Change, Entry, State};
use skep_test_kit::{at, deployment, namespace, node, pod, replica_set};
use skep_tests::{Cluster, free_port, manifest};

use crate::{
    process::{cpu_seconds, resident_mib},
    report::{Report, Row},
    rounds::wait,
};

const INTERVAL_SECONDS: u64 = 10;
const ROUNDS: u64 = 90;
const REPLICAS: usize = 10;
const READINGS: usize = 21;

pub(crate) fn run(report: &mut Report, nodes: usize, pods: usize) {
    let mut add = |row: &str, figures, unit| {
        report.add(Row::new(
            "metrics",
            format!("{row}, against the bound"),
            figures,
            unit,
            1.0,
        ));
    };
    let (mebibytes, percent) = window(nodes, pods);
    add(
        &format!("window of {nodes} nodes and {pods} pods"),
        [mebibytes, 200.0],
        "MiB",
    );
    add(
        "decoding and recording their reports, of one core",
        [percent, 2.0],
        "%",
    );
    add("an agent's reading of 110 pods", [reading_millis(), 5.0], "ms");
}

/// Resident memory, and the share of a core, over 15 minutes of reports.
fn window(nodes: usize, pods: usize) -> (f64, f64) {
    eprintln!("metrics: a window of {pods} pods");
    let state = cluster(nodes, pods);
    let names = (0..nodes).map(|index| format!("node-{index}"));
    let reports: Vec<_> = names
        .map(|name| (usage(&state, &name).encode_to_vec(), name))
        .collect();
    let pid = std::process::id();
    let before = resident_mib(pid);
    let start = cpu_seconds(pid);
    let mut window = Window::default();
    for round in 0..ROUNDS {
        for (bytes, name) in &reports {
            let report = UsageReport::decode(&bytes[..]).expect("an encoded report");
            skep_observe_metrics::report::check(&report).expect("the pods fit on the nodes");
            window.record(&state, name, report, at(round * INTERVAL_SECONDS));
        }
    }
    let percent = 100.0 * (cpu_seconds(pid) - start) / (ROUNDS * INTERVAL_SECONDS) as f64;
    assert!(
        state
            .list(None)
            .all(|pod| window.pod(pod, at(ROUNDS * INTERVAL_SECONDS)).is_some())
    );
    (resident_mib(pid) - before, percent)
}

fn cluster(nodes: usize, pods: usize) -> State {
    let mut state = State::default();
    let mut create = |object: Object| {
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: at(0),
            changes: vec![Change::create(object)],
        };
        state.apply_owned(entry).remove(0).expect("a valid object");
    };
    create(namespace("default").object());
    (0..nodes).for_each(|index| create(node(&format!("node-{index}")).object()));
    for first in (0..pods).step_by(REPLICAS) {
        let owner = deployment(&format!("app-{first}"), REPLICAS as i32).build();
        let set = replica_set(&format!("app-{first}"), REPLICAS as i32)
            .owned_by(&owner)
            .build();
        create(owner.into());
        create(set.clone().into());
        for index in first..pods.min(first + REPLICAS) {
            let pod = pod(&format!("pod-{index}"))
                .uid(&format!("{index:036}"))
                .owned_by(&set);
            create(pod.node(&format!("node-{}", index % nodes)).object());
        }
    }
    state
}

/// With numbers of the size that a pod has after some days.
fn usage(state: &State, node: &str) -> UsageReport {
    let usage = || Usage {
        window_millis: 10_000,
        nanocores: rand::random_range(0..1 << 30),
        cpu_nanos_total: 1 << 46,
        periods_total: 1 << 22,
        working_set_bytes: 1 << 28,
        memory_bytes: 1 << 29,
        rss_bytes: 1 << 27,
        cache_bytes: 1 << 28,
        read_bytes_total: 1 << 30,
        written_bytes_total: 1 << 30,
        written_bytes_rate: 1 << 12,
        disk_bytes: Some(1 << 24),
        ..Usage::default()
    };
    let counters = Some(NetworkCounters {
        bytes_total: 1 << 34,
        bytes_rate: 1 << 16,
        packets_total: 1 << 24,
        ..NetworkCounters::default()
    });
    let pods = state.pods_on(node).map(|pod| PodUsage {
        uid: pod.metadata.uid.clone(),
        containers: vec![ContainerUsage {
            name: "main".to_owned(),
            usage: Some(usage()),
        }],
        network: Some(NetworkUsage {
            received: counters,
            transmitted: counters,
        }),
        ..PodUsage::default()
    });
    UsageReport {
        interval_millis: 10_000,
        node: Some(usage()),
        pods: pods.collect(),
        ..UsageReport::default()
    }
}

/// The median of what the agent has timed itself.
fn reading_millis() -> f64 {
    eprintln!("metrics: starting 110 pods");
    let address = format!("127.0.0.1:{}", free_port());
    let cluster = Cluster::start_with(&["--metrics-interval=1s", "--metrics-listen", &address]);
    cluster.apply(&manifest::sleepers("idle", 110));
    cluster.ok(&["rollout", "status", "deployment/idle", "--timeout=600s"]);
    let mut seconds = [(); READINGS].map(|()| {
        wait(Duration::from_secs(1));
        let page = Command::new("curl")
            .args(["-sf", "--noproxy", "*", &format!("http://{address}/metrics")])
            .output();
        let page = String::from_utf8(page.expect("curl is installed").stdout).expect("text");
        let line = page
            .lines()
            .find(|line| line.starts_with("skep_agent_reading_seconds"));
        line.and_then(|line| line.split(' ').nth(1)?.parse::<f64>().ok())
            .expect("the duration of a reading")
    });
    seconds.sort_by(f64::total_cmp);
    seconds[READINGS / 2] * 1000.0
}
