//! The kubelet's families: running pods, the node's usage, and persistent volumes.

use std::collections::BTreeSet;

use skep_api::ObjectKey;
use skep_proto::ClaimUsage;

use super::{Exposition, Labels, NodeReading};

/// Writes what the kubelet would of these nodes.
pub fn kubelet(out: &mut Exposition<'_>, nodes: &[NodeReading<'_>]) {
    let labelled = || nodes.iter().map(|node| (node.labels.clone(), node));
    out.group("kubelet", labelled())
        .value("node_name", "Always 1.", |_| 1)
        .value("running_pods", "Pods with a running container.", |node| {
            node.pods.len()
        })
        .samples("running_containers", "Running containers.", |node, out| {
            let count: usize = node.pods.iter().map(|(_, usage)| usage.containers.len()).sum();
            out.put(&[("container_state", "running")], count);
        });
    out.group(
        "node",
        labelled().filter_map(|(labels, node)| Some((labels, node.report.node.as_ref()?))),
    )
    .value("cpu_usage_seconds_total", "CPU time.", |usage| {
        usage.cpu_nanos_total as f64 / 1e9
    })
    .value(
        "memory_working_set_bytes",
        "Memory that is not available.",
        |usage| usage.working_set_bytes,
    );
    out.group("skep_agent", labelled())
        .value("reading_seconds", "Duration of the latest reading.", |node| {
            node.report.reading_micros as f64 / 1e6
        });
    out.group("kubelet_volume_stats", nodes.iter().flat_map(claims))
        .value("used_bytes", "Used space.", |claim| claim.used_bytes)
        .value("available_bytes", "Free space.", |claim| claim.available_bytes)
        .value("capacity_bytes", "Size.", |claim| claim.capacity_bytes);
}

/// The reported claims that the node's pods still use, each once.
fn claims<'a>(node: &NodeReading<'a>) -> impl Iterator<Item = (Labels, &'a ClaimUsage)> {
    let mut in_use: BTreeSet<ObjectKey> = node.pods.iter().flat_map(|(pod, _)| pod.claims()).collect();
    let claims = node
        .report
        .claims
        .iter()
        .filter(move |claim| in_use.remove(&ObjectKey::new(&claim.namespace, &claim.name)));
    claims.map(|claim| {
        let names = [
            ("namespace", claim.namespace.as_str()),
            ("persistentvolumeclaim", &claim.name),
        ];
        (node.labels.clone().and(&names), claim)
    })
}
