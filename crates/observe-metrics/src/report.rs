//! Arithmetic on usage reports, and their limits.

use std::time::Duration;

use skep_api::mtls::FLOWS_MAX;
use skep_proto::{Flow, LATENCY_BOUNDS_MICROS, NetworkUsage, PodUsage, Usage, UsageReport};

use crate::flows;

/// The shortest interval between a node's reports.
pub const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// The longest interval between a node's reports.
pub const INTERVAL_MAX: Duration = Duration::from_secs(60);

/// The most pods, containers or claims in a report.
const ITEMS_MAX: usize = 4096;
const NAME_BYTES_MAX: usize = 253;

/// Checks the size of an agent's report.
///
/// # Errors
/// The limit that it exceeds.
pub fn check(report: &UsageReport) -> Result<(), String> {
    let containers = || report.pods.iter().flat_map(|pod| &pod.containers);
    for (what, count) in [
        ("pods", report.pods.len()),
        ("containers", containers().count()),
        ("claims", report.claims.len()),
    ] {
        if count > ITEMS_MAX {
            return Err(format!("it has {count} {what}, and {ITEMS_MAX} are allowed"));
        }
    }
    let mut names = containers()
        .map(|container| &container.name)
        .chain(report.pods.iter().map(|pod| &pod.uid))
        .chain(
            report
                .claims
                .iter()
                .flat_map(|claim| [&claim.namespace, &claim.name]),
        )
        .chain(report.machine.iter().map(|machine| &machine.interface));
    if names.any(|name| name.len() > NAME_BYTES_MAX) {
        return Err(format!("it has a name of more than {NAME_BYTES_MAX} bytes"));
    }
    report.pods.iter().try_for_each(|pod| check_flows(&pod.flows))
}

fn check_flows(flows: &[Flow]) -> Result<(), String> {
    if flows.len() > FLOWS_MAX {
        return Err(format!(
            "a pod has {} flows, and {FLOWS_MAX} are allowed",
            flows.len()
        ));
    }
    let mut names = flows
        .iter()
        .flat_map(|flow| [&flow.client, &flow.server])
        .flat_map(flows::names);
    if names.any(|name| name.len() > NAME_BYTES_MAX || name.contains(char::is_control)) {
        return Err("a flow has an invalid name".to_owned());
    }
    let mut counters = flows
        .iter()
        .flat_map(|flow| [&flow.total, &flow.recent])
        .flatten();
    if counters.any(|counters| counters.responses.len() > LATENCY_BOUNDS_MICROS.len() + 1) {
        return Err("a flow has too many buckets".to_owned());
    }
    Ok(())
}

/// Derives the rates of a reading from the previous one. Totals that went down were reset, and give no rates.
pub fn derive_rates(usage: &mut Usage, before: &Usage, elapsed: Duration) {
    if usage.cpu_nanos_total < before.cpu_nanos_total {
        return;
    }
    usage.window_millis = u32::try_from(elapsed.as_millis()).unwrap_or(u32::MAX);
    usage.nanocores = rate(usage.cpu_nanos_total, before.cpu_nanos_total, elapsed);
    usage.read_bytes_rate = rate(usage.read_bytes_total, before.read_bytes_total, elapsed);
    usage.written_bytes_rate = rate(usage.written_bytes_total, before.written_bytes_total, elapsed);
}

/// As [`derive_rates`], for an interface.
pub fn derive_network_rates(usage: &mut NetworkUsage, before: &NetworkUsage, elapsed: Duration) {
    for pair in [
        (&mut usage.received, before.received),
        (&mut usage.transmitted, before.transmitted),
    ] {
        if let (Some(counters), Some(before)) = pair {
            counters.bytes_rate = rate(counters.bytes_total, before.bytes_total, elapsed);
        }
    }
}

fn rate(total: u64, before: u64, elapsed: Duration) -> u64 {
    (total.saturating_sub(before) as f64 / elapsed.as_secs_f64().max(1e-3)) as u64
}

/// The rates, working set, disk and GPU use of a pod; `None` unless all its containers have rates.
pub(crate) fn pod_total(pod: &PodUsage) -> Option<Usage> {
    let mut sum = Usage::default();
    for container in &pod.containers {
        let one = container.usage.as_ref().filter(|usage| usage.window_millis > 0)?;
        sum.window_millis = sum.window_millis.max(one.window_millis);
        for (sum, part) in [
            (&mut sum.nanocores, one.nanocores),
            (&mut sum.working_set_bytes, one.working_set_bytes),
            (&mut sum.read_bytes_rate, one.read_bytes_rate),
            (&mut sum.written_bytes_rate, one.written_bytes_rate),
            (&mut sum.gpu_memory_bytes, one.gpu_memory_bytes),
        ] {
            *sum = sum.saturating_add(part);
        }
        if let Some(bytes) = one.disk_bytes {
            sum.disk_bytes = Some(sum.disk_bytes.unwrap_or(pod.volume_bytes).saturating_add(bytes));
        }
        if let Some(percent) = one.gpu_percent {
            sum.gpu_percent = Some(sum.gpu_percent.unwrap_or(0).saturating_add(percent));
        }
    }
    (sum.window_millis > 0).then_some(sum)
}
