//! The kubelet's `/stats/summary`: the usage of a node, its pods and their containers as one document.

use serde_json::{Value, json};
use skep_api::{Pod, Time};
use skep_proto::{NetworkUsage, PodUsage, Usage};

use crate::Received;

/// The summary of a node's latest report; pods that it lacks are left out.
pub fn summary<'a>(node: &str, received: &Received, pods: impl Iterator<Item = &'a Pod>) -> Value {
    let report = &*received.report;
    let time = received.at.whole_secs();
    let pods = pods.filter_map(|pod| {
        let meta = &pod.metadata;
        let used = report.pods.iter().find(|used| used.uid == meta.uid)?;
        let mut stats = figures(&total(used), used.network.as_ref(), time);
        stats["podRef"] = json!({ "name": meta.name, "namespace": meta.namespace, "uid": meta.uid });
        stats["startTime"] = json!(pod.status.start_time);
        let container = |(name, usage): (&str, &Usage)| {
            let mut stats = figures(usage, None, time);
            stats["name"] = name.into();
            if let Some(bytes) = usage.disk_bytes {
                stats["rootfs"] = json!({ "time": time, "usedBytes": bytes });
            }
            stats
        };
        stats["containers"] = containers(used).map(container).collect();
        let claims = report.claims.iter().filter(|claim| pod.claims().any(|key| key.namespace == claim.namespace && key.name == claim.name));
        let volumes = claims.map(|claim| {
            json!({
                "time": time, "name": claim.name, "pvcRef": { "name": claim.name, "namespace": claim.namespace },
                "usedBytes": claim.used_bytes, "capacityBytes": claim.capacity_bytes, "availableBytes": claim.available_bytes,
            })
        });
        stats["volume"] = volumes.collect();
        Some(stats)
    });
    let mut machine = figures(&report.node.unwrap_or_default(), report.network.as_ref(), time);
    machine["nodeName"] = node.into();
    json!({ "node": machine, "pods": pods.collect::<Value>() })
}

/// The running containers of a pod, by name.
pub(crate) fn containers(pod: &PodUsage) -> impl Iterator<Item = (&str, &Usage)> {
    pod.containers
        .iter()
        .filter_map(|one| Some((one.name.as_str(), one.usage.as_ref()?)))
}

/// CPU and memory of a pod's containers together.
pub(crate) fn total(pod: &PodUsage) -> Usage {
    let sum = |figure: fn(&Usage) -> u64| {
        containers(pod).fold(0_u64, |sum, (_, usage)| sum.saturating_add(figure(usage)))
    };
    Usage {
        nanocores: sum(|usage| usage.nanocores),
        cpu_nanos_total: sum(|usage| usage.cpu_nanos_total),
        working_set_bytes: sum(|usage| usage.working_set_bytes),
        memory_bytes: sum(|usage| usage.memory_bytes),
        rss_bytes: sum(|usage| usage.rss_bytes),
        ..Usage::default()
    }
}

fn figures(usage: &Usage, network: Option<&NetworkUsage>, time: Time) -> Value {
    let mut stats = json!({
        "cpu": { "time": time, "usageNanoCores": usage.nanocores, "usageCoreNanoSeconds": usage.cpu_nanos_total },
        "memory": {
            "time": time, "usageBytes": usage.memory_bytes, "workingSetBytes": usage.working_set_bytes, "rssBytes": usage.rss_bytes,
        },
    });
    if let Some(network) = network {
        let [received, transmitted] = [network.received, network.transmitted].map(Option::unwrap_or_default);
        stats["network"] = json!({
            "time": time,
            "rxBytes": received.bytes_total, "rxErrors": received.errors_total,
            "txBytes": transmitted.bytes_total, "txErrors": transmitted.errors_total,
        });
    }
    stats
}
