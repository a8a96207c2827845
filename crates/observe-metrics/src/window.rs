//! [`Window`]: the latest report of every node, a short series for each node and pod, and a profile of each workload.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_api::{Node, ObjectKey, Pod, Resource, Time};
use skep_proto::{PodUsage, UsageReport};
use skep_state::State;

use crate::{
    PodSample, Point, Sample,
    advice::Profiles,
    report::{INTERVAL_MAX, pod_total},
    series::{self, Series},
};

/// A report counts until two further ones are overdue by this much.
const GRACE: Duration = Duration::from_secs(20);

/// The series of a silent node are kept this long.
const RETENTION: Duration = Duration::from_secs(15 * 60);

const SWEEP_EVERY: Duration = Duration::from_secs(5 * 60);

/// Recent resource usage of a cluster. A missing or stale reading is `None`, never zero.
#[derive(Debug, Default)]
pub struct Window {
    nodes: BTreeMap<String, NodeEntry>,
    pub(crate) profiles: Profiles,
    swept: Option<Time>,
}

/// A node's latest report.
#[derive(Clone, Debug)]
pub struct Received {
    /// By the server's clock.
    pub at: Time,
    /// Its pods are sorted by uid, and were bound to the node when first reported.
    pub report: Arc<UsageReport>,
}

#[derive(Debug)]
struct NodeEntry {
    latest: Received,
    series: Series,
    /// Parallel to the pods of the report.
    pods: Vec<PodEntry>,
}

#[derive(Debug)]
struct PodEntry {
    series: Series,
    /// Uid of the workload whose profile the pod feeds.
    workload: Option<String>,
}

impl Window {
    /// Replaces a node's report. Pods that `state` does not have on that node are dropped.
    pub fn record(&mut self, state: &State, node: &str, mut report: UsageReport, now: Time) {
        let (mut series, previous, entries) = match self.nodes.remove(node) {
            Some(entry) => (entry.series, entry.latest.report, entry.pods),
            None => Default::default(),
        };
        if let Some(usage) = report.node.filter(|usage| usage.window_millis > 0) {
            series.push(&usage, now);
        }
        report.pods.sort_unstable_by(|a, b| a.uid.cmp(&b.uid));
        report.pods.dedup_by(|a, b| a.uid == b.uid);
        let mut known = previous.pods.iter().zip(entries).peekable();
        let mut pods = Vec::with_capacity(report.pods.len());
        report.pods.retain_mut(|usage| {
            while known.next_if(|(old, _)| old.uid < usage.uid).is_some() {}
            let entry = known
                .next_if(|(old, _)| old.uid == usage.uid)
                .map(|(_, entry)| entry);
            let Some(mut entry) = entry.or_else(|| self.admit(state, node, &usage.uid)) else {
                return false;
            };
            self.observe(&mut entry, usage, now);
            pods.push(entry);
            true
        });
        let latest = Received {
            at: now,
            // A copy has none of the spare capacity of decoded lists; shrinking them in place fragments the heap.
            report: Arc::new(report.clone()),
        };
        self.nodes
            .insert(node.to_owned(), NodeEntry { latest, series, pods });
        self.sweep(state, now);
    }

    /// The whole machine, not only its pods.
    pub fn node(&self, name: &str, now: Time) -> Option<Sample> {
        let report = &self.report(name, now)?.report;
        Sample::of(report.node.as_ref()?, report.time_millis)
    }

    /// `None` until every running container of the pod has a CPU rate.
    pub fn pod(&self, pod: &Pod, now: Time) -> Option<PodSample> {
        let (node, index) = self.find(pod, now)?;
        let usage = &node.latest.report.pods[index];
        let time = node.latest.report.time_millis;
        let containers = usage
            .containers
            .iter()
            .map(|one| Some((one.name.clone(), Sample::of(one.usage.as_ref()?, time)?)));
        Some(PodSample {
            total: Sample::of(&pod_total(usage)?, time)?,
            containers: containers.collect::<Option<_>>()?,
        })
    }

    /// All figures of a node, unless they are stale.
    pub fn report(&self, node: &str, now: Time) -> Option<&Received> {
        Some(&self.fresh(node, now)?.latest)
    }

    /// All figures of a pod, unless they are stale.
    pub fn pod_usage(&self, pod: &Pod, now: Time) -> Option<&PodUsage> {
        let (node, index) = self.find(pod, now)?;
        Some(&node.latest.report.pods[index])
    }

    /// The summed series of those of the nodes that still report, oldest point first.
    pub fn node_series<'a>(&self, nodes: impl IntoIterator<Item = &'a str>, now: Time) -> Vec<Point> {
        let nodes = nodes.into_iter().filter_map(|name| self.fresh(name, now));
        series::sum(nodes.map(|node| &node.series), now)
    }

    /// The summed series of those of the pods that still run, oldest point first.
    pub fn pod_series<'a>(&self, pods: impl IntoIterator<Item = &'a Pod>, now: Time) -> Vec<Point> {
        let pods = pods.into_iter().filter_map(|pod| self.find(pod, now));
        series::sum(pods.map(|(node, index)| &node.pods[index].series), now)
    }

    fn fresh(&self, node: &str, now: Time) -> Option<&NodeEntry> {
        self.nodes.get(node).filter(|node| {
            let interval = Duration::from_millis(node.latest.report.interval_millis.into());
            distance(now, node.latest.at) <= interval.min(INTERVAL_MAX) * 2 + GRACE
        })
    }

    fn find(&self, pod: &Pod, now: Time) -> Option<(&NodeEntry, usize)> {
        let node = self.fresh(&pod.spec.node_name, now)?;
        let pods = &node.latest.report.pods;
        Some((
            node,
            pods.binary_search_by(|one| one.uid.cmp(&pod.metadata.uid)).ok()?,
        ))
    }

    fn admit(&mut self, state: &State, node: &str, uid: &str) -> Option<PodEntry> {
        let pod = Pod::from_object(state.by_uid(uid)?).filter(|pod| pod.spec.node_name == node)?;
        Some(PodEntry {
            series: Series::default(),
            workload: self.profiles.register(state, pod),
        })
    }

    fn observe(&mut self, entry: &mut PodEntry, usage: &PodUsage, now: Time) {
        let Some(total) = pod_total(usage) else { return };
        entry.series.push(&total, now);
        if let Some(workload) = &entry.workload {
            self.profiles.observe(workload, usage, now);
        }
    }

    fn sweep(&mut self, state: &State, now: Time) {
        if self.swept.is_some_and(|swept| distance(now, swept) < SWEEP_EVERY) {
            return;
        }
        self.swept = Some(now);
        self.nodes.retain(|name, node| {
            distance(now, node.latest.at) < RETENTION
                && state.get::<Node>(&ObjectKey::cluster(name)).is_some()
        });
        self.profiles.sweep(state);
    }
}

/// In either direction, so that a clock that was set back keeps nothing fresh.
fn distance(a: Time, b: Time) -> Duration {
    a.since(b).max(b.since(a))
}
