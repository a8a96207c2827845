//! The kubelet's families: running pods, the node's usage, and persistent volumes.

use std::collections::BTreeSet;

use skep_api::ObjectKey;
use skep_proto::{ClaimUsage, Usage};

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
    machines(out, nodes);
    out.group("skep_agent", labelled())
        .value("reading_seconds", "Duration of the latest reading.", |node| {
            node.report.reading_micros as f64 / 1e6
        });
    out.group("kubelet_volume_stats", nodes.iter().flat_map(claims))
        .value("used_bytes", "Used space.", |claim| claim.used_bytes)
        .value("available_bytes", "Free space.", |claim| claim.available_bytes)
        .value("capacity_bytes", "Size.", |claim| claim.capacity_bytes);
}

/// Writes the kubelet's `/metrics/resource`: CPU time and memory of nodes, pods and containers.
pub fn resource(out: &mut Exposition<'_>, nodes: &[NodeReading<'_>]) {
    machines(out, nodes);
    let mut pods = Vec::new();
    let mut containers = Vec::new();
    for node in nodes {
        for (pod, used) in &node.pods {
            let names = [
                ("namespace", pod.metadata.namespace.as_str()),
                ("pod", &pod.metadata.name),
            ];
            let labels = node.labels.clone().and(&names);
            for (name, usage) in crate::stats::containers(used) {
                containers.push((labels.clone().and(&[("container", name)]), *usage));
            }
            pods.push((labels, crate::stats::total(used)));
        }
    }
    for (prefix, all) in [("pod", &pods), ("container", &containers)] {
        cpu_and_memory(
            out,
            prefix,
            all.iter().map(|(labels, usage)| (labels.clone(), usage)),
        );
    }
}

fn machines(out: &mut Exposition<'_>, nodes: &[NodeReading<'_>]) {
    let usages = nodes
        .iter()
        .filter_map(|node| Some((node.labels.clone(), node.report.node.as_ref()?)));
    cpu_and_memory(out, "node", usages);
}

fn cpu_and_memory<'a>(
    out: &mut Exposition<'_>,
    prefix: &'static str,
    usages: impl Iterator<Item = (Labels, &'a Usage)>,
) {
    out.group(prefix, usages)
        .value("cpu_usage_seconds_total", "CPU time.", |usage| {
            usage.cpu_nanos_total as f64 / 1e9
        })
        .value(
            "memory_working_set_bytes",
            "Memory that is not available.",
            |usage| usage.working_set_bytes,
        );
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
