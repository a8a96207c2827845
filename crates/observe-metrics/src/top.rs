//! Usage beside requests or allocatable resources, for `skep top` and `skep describe`.

use skep_api::{Container, Node, Pod, Quantity, Time};
use skep_proto::{PodUsage, TopRow};

use crate::{Window, report::pod_total};

/// A node's usage and allocatable resources.
pub fn node(window: &Window, node: &Node, now: Time) -> TopRow {
    let report = window
        .report(&node.metadata.name, now)
        .map(|received| &received.report);
    TopRow {
        usage: report
            .and_then(|report| report.node)
            .filter(|usage| usage.window_millis > 0),
        network: report.and_then(|report| report.network),
        ..row(&node.metadata.name, |resource| {
            node.status.allocatable.get(resource).copied()
        })
    }
}

/// The usage and requests of a pod and its containers.
pub fn pod(window: &Window, pod: &Pod, now: Time) -> TopRow {
    let used = window.pod_usage(pod, now);
    let requests = pod.requests();
    let is_shown =
        |row: &TopRow| row.usage.is_some() || pod.spec.lasting_containers().any(|one| one.name == row.name);
    let containers = pod
        .spec
        .containers_with_ephemeral()
        .map(|one| container(one, used));
    TopRow {
        namespace: pod.metadata.namespace.clone(),
        usage: used.and_then(pod_total),
        network: used.and_then(|used| used.network),
        containers: containers.filter(is_shown).collect(),
        ..row(&pod.metadata.name, |resource| requests.get(resource).copied())
    }
}

fn container(container: &Container, pod: Option<&PodUsage>) -> TopRow {
    let usage = pod.and_then(|pod| {
        pod.containers
            .iter()
            .find(|one| one.name == container.name)?
            .usage
    });
    TopRow {
        usage: usage.filter(|usage| usage.window_millis > 0),
        ..row(&container.name, |resource| container.request(resource))
    }
}

fn row(name: &str, base: impl Fn(&str) -> Option<Quantity>) -> TopRow {
    TopRow {
        name: name.to_owned(),
        cpu_millis_base: base("cpu").map_or(0, |cpu| cpu.millis().unsigned_abs()),
        memory_bytes_base: base("memory").map_or(0, |memory| memory.units().unsigned_abs()),
        ..TopRow::default()
    }
}

/// CPU or memory use, formatted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Amount {
    /// Such as `250m` or `64Mi`, rounded up.
    pub used: String,
    /// The request, or what is allocatable, in the same unit.
    pub base: String,
    /// `None` without a base.
    pub percent: Option<u64>,
}

/// CPU and memory of a row that has a reading.
pub fn amounts(row: &TopRow) -> Option<[Amount; 2]> {
    let usage = row.usage.as_ref()?;
    let amount = |used: u64, base: u64, unit: u64, suffix: &str| Amount {
        used: format!("{}{suffix}", used.div_ceil(unit)),
        base: format!("{}{suffix}", base.div_ceil(unit)),
        percent: used.saturating_mul(100).checked_div(base),
    };
    Some([
        amount(usage.nanocores.div_ceil(1_000_000), row.cpu_millis_base, 1, "m"),
        amount(usage.working_set_bytes, row.memory_bytes_base, 1 << 20, "Mi"),
    ])
}
