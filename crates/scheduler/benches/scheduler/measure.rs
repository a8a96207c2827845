//! Runs a workload. Nodes and pods are built before the clock starts.

use std::time::{Duration, Instant};

use skep_api::Pod;
use skep_scheduler::{Outcome, Scheduler};

use crate::workload::Workload;

/// A few ticks of the kernel, in seconds.
const TICKS: f64 = 0.05;

/// The result of a run.
pub(crate) struct Measured {
    /// Processor time of the scheduler in seconds. It is one thread that never waits, so this equals the elapsed time on an
    /// otherwise idle machine.
    pub(crate) secs: f64,
    /// Elapsed time in seconds.
    pub(crate) elapsed: f64,
}

/// Schedules this many pods in batches; each batch is built before it is measured and dropped afterwards.
pub(crate) fn measure(workload: Workload, nodes: usize, pods: usize, batch: usize) -> Measured {
    let mut scheduler = Scheduler::new();
    workload.nodes(nodes).iter().for_each(|node| scheduler.node(node));
    workload.placed(nodes).iter().for_each(|pod| scheduler.pod(pod));
    let batch = if workload == Workload::OneByOne { 1 } else { batch };
    let mut spent = Duration::ZERO;
    let mut on_cpu = 0.0;
    let mut as_wanted = 0;
    let mut made: Vec<Pod> = Vec::new();
    for first in (0..pods).step_by(batch) {
        let of_batch = first..(first + batch).min(pods);
        made.clear();
        made.extend(of_batch.map(|index| workload.pod(index)));
        let pending: Vec<&Pod> = made.iter().collect();
        let cpu_before = cpu_secs();
        let before = Instant::now();
        let decisions = scheduler.schedule(&pending);
        spent += before.elapsed();
        on_cpu += cpu_secs() - cpu_before;
        as_wanted += decisions
            .iter()
            .filter(|decision| workload.expects(&decision.outcome))
            .count();
    }
    assert_eq!(
        as_wanted,
        pods,
        "{}: not all pods went as they should",
        workload.words()
    );
    let elapsed = spent.as_secs_f64();
    // The kernel counts processor time in ticks, too coarse for short runs.
    let secs = if elapsed < TICKS {
        elapsed
    } else {
        on_cpu.min(elapsed)
    };
    Measured { secs, elapsed }
}

/// Processor time of this thread in seconds.
fn cpu_secs() -> f64 {
    let stat = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    let nanos = stat
        .split_whitespace()
        .next()
        .and_then(|nanos| nanos.parse::<f64>().ok());
    nanos.unwrap_or(f64::NAN) / 1e9
}

/// Peak memory of this process in MiB.
pub(crate) fn peak_memory() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.and_then(|line| line.trim().strip_suffix("kB")?.trim().parse::<f64>().ok());
    kib.unwrap_or(f64::NAN) / 1024.0
}

impl Workload {
    /// True if the outcome is the one that the workload is about.
    fn expects(self, outcome: &Outcome) -> bool {
        match self {
            Self::Unschedulable => matches!(outcome, Outcome::Wait(_)),
            Self::Preemption | Self::PreemptionNear => matches!(outcome, Outcome::Preempt { .. }),
            _ => matches!(outcome, Outcome::Bind { .. }),
        }
    }
}
