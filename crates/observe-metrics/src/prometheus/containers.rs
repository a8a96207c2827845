//! `container_*` and `machine_*`: usage under cAdvisor's names. The whole node is the container with the id `/`.

use std::collections::BTreeMap;

use skep_api::{Container, Pod, Time};
use skep_proto::{NetworkCounters, NetworkUsage, PodUsage, Usage, UsageReport};

use super::{Exposition, Labels};
use crate::Received;

/// A node's clock stamps the samples only if it is this close to the time of receipt.
const SKEW_MILLIS_MAX: u64 = 5000;

/// The period of CPU limits.
const CFS_PERIOD_MICROS: i64 = 100_000;

/// A node's report, joined with the pods that it is about.
pub struct NodeReading<'a> {
    pub(super) labels: Labels,
    pub(super) report: &'a UsageReport,
    pub(super) pods: Vec<(&'a Pod, &'a PodUsage)>,
}

impl<'a> NodeReading<'a> {
    /// Samples carry the time of the reading, so that rates do not depend on when they are scraped.
    pub fn new(node: &str, received: &'a Received, pods: impl Iterator<Item = &'a Pod>) -> Self {
        let report = &*received.report;
        let is_in_sync = report.time_millis.abs_diff(received.at.as_millis()) <= SKEW_MILLIS_MAX;
        let time = if is_in_sync {
            Time::from_millis(report.time_millis)
        } else {
            received.at
        };
        let by_uid: BTreeMap<_, _> = report.pods.iter().map(|usage| (&usage.uid, usage)).collect();
        Self {
            labels: Labels::new(&[("node", node)]).at(time),
            report,
            pods: pods
                .filter_map(|pod| Some((pod, *by_uid.get(&pod.metadata.uid)?)))
                .collect(),
        }
    }

    fn root(&self) -> Labels {
        self.labels.clone().and(&[("id", "/")])
    }

    fn container_labels(&self, pod: &Pod, container: &str, image: &str) -> Labels {
        let meta = &pod.metadata;
        self.labels.clone().and(&[
            ("namespace", &meta.namespace),
            ("pod", &meta.name),
            ("container", container),
            ("image", image),
            ("id", &format!("/pod{}/{container}", meta.uid)),
        ])
    }

    fn containers(&self) -> impl Iterator<Item = (Labels, &'a Container, &'a Usage)> {
        self.pods.iter().flat_map(move |&(pod, used)| {
            pod.spec.containers_with_ephemeral().filter_map(move |container| {
                let usage = used
                    .containers
                    .iter()
                    .find(|one| one.name == container.name)?
                    .usage
                    .as_ref()?;
                Some((
                    self.container_labels(pod, &container.name, &container.image),
                    container,
                    usage,
                ))
            })
        })
    }

    fn interfaces(&self) -> impl Iterator<Item = (Labels, &'a NetworkUsage)> {
        let own = self.report.machine.as_ref().zip(self.report.network.as_ref());
        let own = own.map(|(machine, usage)| (self.root().and(&[("interface", &machine.interface)]), usage));
        let pods = self.pods.iter().filter_map(|&(pod, used)| {
            // Queries distinguish a pod's interface from the node's by `image!=""`.
            let labels = self.container_labels(pod, "", &pod.spec.containers.first()?.image);
            Some((labels.and(&[("interface", "eth0")]), used.network.as_ref()?))
        });
        own.into_iter().chain(pods)
    }
}

/// Writes the usage of nodes and their containers.
pub fn cadvisor(out: &mut Exposition<'_>, nodes: &[NodeReading<'_>]) {
    usage(out, nodes);
    limits(out, nodes);
    network(out, nodes, "container_network_receive", |usage| usage.received);
    network(out, nodes, "container_network_transmit", |usage| {
        usage.transmitted
    });
    let machines = || {
        nodes
            .iter()
            .filter_map(|node| Some((node, node.report.machine.as_ref()?)))
    };
    out.group(
        "machine",
        machines().map(|(node, machine)| (node.labels.clone(), machine)),
    )
    .value("cpu_cores", "Logical cores.", |machine| machine.cores)
    .value("memory_bytes", "Installed memory.", |machine| {
        machine.memory_bytes
    });
    out.group(
        "container",
        machines().map(|(node, machine)| (node.root(), machine)),
    )
    .value("fs_limit_bytes", "Size of the file system.", |machine| {
        machine.disk_bytes
    });
}

fn usage(out: &mut Exposition<'_>, nodes: &[NodeReading<'_>]) {
    let roots = nodes
        .iter()
        .filter_map(|node| Some((node.root(), node.report.node.as_ref()?)));
    let containers = nodes
        .iter()
        .flat_map(NodeReading::containers)
        .map(|(labels, _, usage)| (labels, usage));
    out.group("container", roots.chain(containers))
        .samples("cpu_usage_seconds_total", "CPU time.", |usage, out| {
            out.put(&[("cpu", "total")], usage.cpu_nanos_total as f64 / 1e9);
        })
        .value(
            "memory_working_set_bytes",
            "Memory without inactive page cache.",
            |usage| usage.working_set_bytes,
        )
        .value("memory_usage_bytes", "All memory.", |usage| usage.memory_bytes)
        .value("memory_rss", "Anonymous memory.", |usage| usage.rss_bytes)
        .value("memory_cache", "Page cache.", |usage| usage.cache_bytes)
        .value("oom_events_total", "OOM kills.", |usage| usage.oom_kills_total)
        .value("fs_reads_bytes_total", "Read from disks.", |usage| {
            usage.read_bytes_total
        })
        .value("fs_writes_bytes_total", "Written to disks.", |usage| {
            usage.written_bytes_total
        })
        .value("fs_usage_bytes", "Space on disk.", |usage| usage.disk_bytes)
        .value("accelerator_duty_cycle", "GPU use in percent.", |usage| {
            usage.gpu_percent
        })
        .value("accelerator_memory_used_bytes", "GPU memory.", |usage| {
            usage.gpu_percent.and(Some(usage.gpu_memory_bytes))
        });
}

fn limits(out: &mut Exposition<'_>, nodes: &[NodeReading<'_>]) {
    let limited = |resource: &'static str| {
        let containers = nodes.iter().flat_map(NodeReading::containers);
        containers.filter_map(move |(labels, one, usage)| {
            Some((labels, (one.resources.limits.get(resource)?, usage)))
        })
    };
    out.group("container", limited("memory")).value(
        "spec_memory_limit_bytes",
        "The memory limit.",
        |(limit, _)| limit,
    );
    out.group("container", limited("cpu"))
        .value("spec_cpu_period", "Microseconds of a period.", |_| {
            CFS_PERIOD_MICROS
        })
        .value(
            "spec_cpu_quota",
            "Microseconds of CPU in a period.",
            |(limit, _)| limit.millis().saturating_mul(CFS_PERIOD_MICROS / 1000),
        )
        .value("cpu_cfs_periods_total", "Periods with work.", |(_, usage)| {
            usage.periods_total
        })
        .value(
            "cpu_cfs_throttled_periods_total",
            "Throttled periods.",
            |(_, usage)| usage.throttled_periods_total,
        )
        .value(
            "cpu_cfs_throttled_seconds_total",
            "Throttled time.",
            |(_, usage)| usage.throttled_nanos_total as f64 / 1e9,
        );
}

fn network(
    out: &mut Exposition<'_>,
    nodes: &[NodeReading<'_>],
    prefix: &'static str,
    direction: fn(&NetworkUsage) -> Option<NetworkCounters>,
) {
    let interfaces = nodes.iter().flat_map(NodeReading::interfaces);
    out.group(
        prefix,
        interfaces.filter_map(|(labels, usage)| Some((labels, direction(usage)?))),
    )
    .value("bytes_total", "Bytes.", |counters| counters.bytes_total)
    .value("packets_total", "Packets.", |counters| counters.packets_total)
    .value("errors_total", "Errors.", |counters| counters.errors_total)
    .value("packets_dropped_total", "Dropped packets.", |counters| {
        counters.dropped_total
    });
}
