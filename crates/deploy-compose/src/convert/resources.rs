//! Limits, reservations, GPUs and generic resources.

use serde_json::{Value as Json, json};

use crate::{Report, node::Node, units};

const GPU: &str = "nvidia.com/gpu";

pub(super) const NVIDIA_RUNTIME: &str = "nvidia";

pub(super) fn of(service: &Node, report: &mut Report) -> Json {
    let resources = &service["deploy"]["resources"];
    let limit = &resources["limits"];
    let reserved = &resources["reservations"];
    let mut limits = amounts(
        limit["cpus"].or(&service["cpus"]),
        limit["memory"].or(&service["mem_limit"]),
    );
    let mut requests = amounts(
        &reserved["cpus"],
        reserved["memory"].or(&service["mem_reservation"]),
    );
    for resource in ["cpu", "memory"] {
        // A request defaults to the limit, but Docker reserves nothing for a limit.
        if requests[resource].is_null() && !limits[resource].is_null() {
            requests[resource] = "0".into();
        }
    }
    for device in reserved["devices"].items().iter().chain(service["gpus"].items()) {
        limits[GPU] = json!(gpus(device, report));
    }
    for source in service["devices"]
        .items()
        .iter()
        .map(|device| device["source"].str())
    {
        if source.starts_with(skep_api::HostDevice::RESOURCE_PREFIX) {
            limits[source] = json!(1);
        }
    }
    for generic in reserved["generic_resources"].items() {
        let spec = &generic["discrete_resource_spec"];
        match spec["kind"].str() {
            kind if kind.contains('/') => limits[kind] = json!(spec["value"].number()),
            kind if kind.to_ascii_lowercase().ends_with("gpu") => limits[GPU] = json!(spec["value"].number()),
            _ => report.error(
                &spec["kind"].at,
                "write the name that nodes declare with --device, such as example.com/licence",
            ),
        }
    }
    if limits[GPU].is_null()
        && let Some(count) = gpus_of_runtime(service, report)
    {
        limits[GPU] = json!(count);
    }
    json!({"limits": limits, "requests": requests})
}

/// As in Docker, 0 stands for none.
fn amounts(cpus: &Node, memory: &Node) -> Json {
    let positive = |amount: Result<String, String>| amount.ok().filter(|amount| amount != "0");
    json!({"cpu": positive(units::cpus(cpus.str())), "memory": positive(units::size(memory.str()))})
}

/// NVIDIA's runtime gives the GPUs that a variable lists, which CUDA's images set to `all`.
fn gpus_of_runtime(service: &Node, report: &mut Report) -> Option<usize> {
    let runtime = &service["runtime"];
    let visible = service["environment"]["NVIDIA_VISIBLE_DEVICES"]
        .text()
        .unwrap_or("all");
    if runtime.str() != NVIDIA_RUNTIME || matches!(visible, "" | "none" | "void") {
        return None;
    }
    let count = visible.split(',').count();
    let message = format!(
        "gets {count} of the node's GPUs for itself, chosen by the node: write `gpus` with a `count`"
    );
    report.warn(&runtime.at, message);
    Some(count)
}

fn gpus(device: &Node, report: &mut Report) -> Option<u32> {
    if !matches!(device["driver"].str(), "" | "nvidia") || device["capabilities"].texts().contains(&"tpu") {
        report.error(
            &device.at,
            "only NVIDIA GPUs can be reserved here: use `generic_resources` for other devices",
        );
    }
    if let Some(count) = device["count"]
        .filled()
        .filter(|count| !matches!(*count, "all" | "-1"))
    {
        return report.keep(&device.at, units::count(count));
    }
    let count = device["device_ids"].items().len().max(1);
    report.warn(
        &device.at,
        format!("gets {count} of the node's GPUs, chosen by the node: write a number under `count`"),
    );
    count.try_into().ok()
}
