//! The report of a simulation, for people and programs.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::Serialize;
use skep_api::{Condition, Kind, Node, NodeCondition, NodeConditionType, Object, ObjectKey, Pod, well_known};
use skep_controllers::topmost_owner;
use skep_state::State;

use crate::{ScalingReport, Waits};

/// The most rows of a printed table; programs get all of them.
const ROWS_MAX: usize = 40;

/// The state of a simulated cluster at its end.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Title of the scenario.
    pub title: String,
    /// Simulated time in seconds.
    pub simulated_seconds: u64,
    /// Nodes by pool; those without a pool are under `-`.
    pub pools: BTreeMap<String, PoolReport>,
    /// Workloads, and pods without an owner, by `NAMESPACE/NAME`.
    pub workloads: BTreeMap<String, WorkloadReport>,
    /// Unschedulable pods by reason.
    pub pending: Vec<PendingGroup>,
    /// Time from a pod's creation to its binding.
    pub placed: Waits,
    /// Time from a pod's creation until it is ready.
    pub started: Waits,
    /// Number of events by reason.
    pub events: BTreeMap<String, u64>,
    /// Autoscalers and costs.
    #[serde(flatten)]
    pub scaling: ScalingReport,
}

/// Summary of a pool.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PoolReport {
    /// Number of nodes.
    pub nodes: usize,
    /// Number of ready nodes.
    pub ready: usize,
    /// Number of pods that have not terminated.
    pub pods: usize,
    /// Requested CPU in percent of the allocatable amount.
    pub cpu_percent: u64,
    /// Requested memory in percent of the allocatable amount.
    pub memory_percent: u64,
    /// Difference between the numbers of pods on the fullest and the emptiest node.
    pub skew: usize,
}

/// Summary of a workload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WorkloadReport {
    /// Desired number of pods.
    pub wanted: usize,
    /// Number of ready pods.
    pub ready: usize,
    /// Number of unschedulable pods.
    pub pending: usize,
    /// Number of terminated pods.
    pub ended: usize,
    /// Number of nodes with its pods, without those that are being deleted.
    pub nodes: usize,
    /// Number of pods by zone, without those that are being deleted; nodes without a zone are under `-`.
    pub zones: BTreeMap<String, usize>,
}

/// Pods that are pending for the same reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PendingGroup {
    /// The workload.
    pub workload: String,
    /// Number of pods.
    pub pods: usize,
    /// The reason, in the scheduler's words.
    pub why: String,
}

#[derive(Default)]
struct Capacity {
    cpu: [i64; 2],
    memory: [i64; 2],
    pods_on_nodes: Vec<usize>,
}

/// The part of the report that follows from the state.
pub(crate) fn of(state: &State) -> Report {
    Report {
        pools: pools(state),
        workloads: workloads(state),
        pending: pending(state),
        ..Report::default()
    }
}

fn pools(state: &State) -> BTreeMap<String, PoolReport> {
    let mut pools: BTreeMap<String, (PoolReport, Capacity)> = BTreeMap::new();
    for node in state.list::<Node>(None) {
        let (pool, totals) = pools.entry(label(node, well_known::POOL)).or_default();
        let pods: Vec<&Pod> = state
            .pods_on(&node.metadata.name)
            .filter(|pod| !pod.is_terminal())
            .collect();
        pool.nodes += 1;
        pool.ready += usize::from(NodeCondition::is_true(
            &node.status.conditions,
            NodeConditionType::Ready,
        ));
        pool.pods += pods.len();
        totals.pods_on_nodes.push(pods.len());
        for (name, sums) in [("cpu", &mut totals.cpu), ("memory", &mut totals.memory)] {
            let requested = pods.iter().filter_map(|pod| pod.requests().get(name).copied());
            sums[0] += requested
                .map(|amount| amount.millis() / divisor(name))
                .sum::<i64>();
            sums[1] += node
                .status
                .allocatable
                .get(name)
                .map_or(0, |amount| amount.millis() / divisor(name));
        }
    }
    let finish = |(name, (mut pool, totals)): (String, (PoolReport, Capacity))| {
        pool.cpu_percent = percent(totals.cpu);
        pool.memory_percent = percent(totals.memory);
        let most = totals.pods_on_nodes.iter().max();
        let least = totals.pods_on_nodes.iter().min();
        pool.skew = most.zip(least).map_or(0, |(most, least)| most - least);
        (name, pool)
    };
    pools.into_iter().map(finish).collect()
}

/// Sums of bytes in thousandths would overflow.
fn divisor(resource: &str) -> i64 {
    if resource == "memory" { 1_000_000 } else { 1 }
}

fn percent([part, whole]: [i64; 2]) -> u64 {
    let share = part.saturating_mul(100).checked_div(whole).unwrap_or(0);
    u64::try_from(share).unwrap_or(0)
}

fn workloads(state: &State) -> BTreeMap<String, WorkloadReport> {
    let mut workloads: BTreeMap<String, WorkloadReport> = BTreeMap::new();
    let mut nodes: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    let kinds = [
        Kind::Deployment,
        Kind::StatefulSet,
        Kind::DaemonSet,
        Kind::Job,
        Kind::CronJob,
    ];
    let owners = kinds.into_iter().flat_map(|kind| state.objects(kind, None));
    for owner in owners.filter(|owner| owner.meta().controller().is_none()) {
        workloads.entry(owner.key().to_string()).or_default().wanted = size(owner).unwrap_or(0);
    }
    for pod in state.list::<Pod>(None) {
        let (name, wanted) = workload(state, pod);
        let report = workloads.entry(name.clone()).or_default();
        report.wanted = wanted.unwrap_or(report.wanted + 1);
        if pod.is_terminal() {
            report.ended += 1;
            continue;
        }
        if pod.spec.node_name.is_empty() {
            report.pending += 1;
            continue;
        }
        // A pod on a lost node cannot terminate; for its owner it is gone.
        if pod.metadata.is_deleting() {
            continue;
        }
        report.ready += usize::from(pod.is_ready());
        let node = state.get::<Node>(&ObjectKey::cluster(&pod.spec.node_name));
        let zone = node.map_or_else(|| "-".to_owned(), |node| label(node, well_known::ZONE));
        *report.zones.entry(zone).or_default() += 1;
        let on = nodes.entry(name).or_default();
        on.insert(&pod.spec.node_name);
        report.nodes = on.len();
    }
    workloads
}

fn label(node: &Node, key: &str) -> String {
    node.metadata
        .labels
        .get(key)
        .cloned()
        .unwrap_or_else(|| "-".to_owned())
}

/// The topmost owner of a pod and its desired size; a pod without an owner stands for itself.
fn workload(state: &State, pod: &Pod) -> (String, Option<usize>) {
    match (topmost_owner(state, pod), pod.metadata.controller()) {
        ((Kind::Pod, key), Some(gone)) => (ObjectKey::new(&key.namespace, &gone.name).to_string(), None),
        ((kind, key), _) => (
            key.to_string(),
            state.object(kind, &key).and_then(|owner| size(owner)),
        ),
    }
}

/// The pods that a workload wants; `None` for a cron job, which wants those that it has.
fn size(workload: &Object) -> Option<usize> {
    let size = match workload {
        Object::Pod(_) => 1,
        Object::Deployment(deployment) => deployment.spec.replicas,
        Object::ReplicaSet(set) => set.spec.replicas,
        Object::ReplicationController(set) => set.spec.replicas,
        Object::StatefulSet(set) => set.spec.replicas,
        Object::DaemonSet(set) => set.status.desired_number_scheduled,
        Object::Job(job) => job.spec.completions.or(job.spec.parallelism)?,
        _ => return None,
    };
    usize::try_from(size).ok()
}

fn pending(state: &State) -> Vec<PendingGroup> {
    let mut groups: BTreeMap<(String, String), usize> = BTreeMap::new();
    for pod in state.unbound_pods().filter(|pod| !pod.is_terminal()) {
        let condition = Condition::find(&pod.status.conditions, "PodScheduled");
        let why = condition.map_or("not looked at yet", |condition| &condition.message);
        let (name, _) = workload(state, pod);
        *groups.entry((name, why.to_owned())).or_default() += 1;
    }
    let group = |((workload, why), pods)| PendingGroup { workload, pods, why };
    groups.into_iter().map(group).collect()
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.title.is_empty() {
            writeln!(f, "{}\n", self.title)?;
        }
        self.write_pools(f)?;
        self.write_workloads(f)?;
        write!(f, "{}", self.scaling)?;
        writeln!(f, "\nPods placed  {:>8}  {}", self.placed.count, self.placed)?;
        writeln!(f, "Pods ready   {:>8}  {}", self.started.count, self.started)?;
        if !self.events.is_empty() {
            let events = self
                .events
                .iter()
                .map(|(reason, count)| format!("{reason} {count}"));
            writeln!(f, "Events       {}", events.collect::<Vec<_>>().join(", "))?;
        }
        self.write_pending(f)
    }
}

impl Report {
    fn write_pools(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{:<20} {:>6} {:>6} {:>7} {:>5} {:>7} {:>5}",
            "POOL", "NODES", "READY", "PODS", "CPU", "MEMORY", "SKEW"
        )?;
        for (name, pool) in &self.pools {
            writeln!(
                f,
                "{name:<20} {:>6} {:>6} {:>7} {:>4}% {:>6}% {:>5}",
                pool.nodes, pool.ready, pool.pods, pool.cpu_percent, pool.memory_percent, pool.skew
            )?;
        }
        Ok(())
    }

    fn write_workloads(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "\n{:<36} {:>6} {:>6} {:>7} {:>5} {:>5}  ZONES",
            "WORKLOAD", "WANTED", "READY", "PENDING", "ENDED", "NODES"
        )?;
        for (name, workload) in self.workloads.iter().take(ROWS_MAX) {
            let zones = workload.zones.iter().map(|(zone, pods)| format!("{zone}:{pods}"));
            writeln!(
                f,
                "{name:<36} {:>6} {:>6} {:>7} {:>5} {:>5}  {}",
                workload.wanted,
                workload.ready,
                workload.pending,
                workload.ended,
                workload.nodes,
                zones.collect::<Vec<_>>().join(" ")
            )?;
        }
        match self.workloads.len().saturating_sub(ROWS_MAX) {
            0 => Ok(()),
            more => writeln!(f, "... and {more} more: -o json shows all"),
        }
    }

    fn write_pending(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for group in self.pending.iter().take(ROWS_MAX) {
            let PendingGroup { workload, pods, why } = group;
            writeln!(f, "Pending      {pods:>8}  {workload}: {why}")?;
        }
        match self.pending.len().saturating_sub(ROWS_MAX) {
            0 => Ok(()),
            more => writeln!(f, "... and {more} more"),
        }
    }
}
