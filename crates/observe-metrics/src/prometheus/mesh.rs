//! `skep_mesh_*`: traffic between workloads, labelled with the pod whose proxy has counted it.

use skep_api::Pod;
use skep_proto::{Flow, FlowCounters, LATENCY_BOUNDS_MICROS};

use super::{Exposition, Labels, NodeReading, Samples};
use crate::flows::names;

/// Writes the flows of all pods.
pub fn mesh(out: &mut Exposition<'_>, nodes: &[NodeReading<'_>]) {
    let flows = nodes.iter().flat_map(|node| {
        node.pods.iter().flat_map(move |(pod, usage)| {
            usage
                .flows
                .iter()
                .filter_map(move |flow| Some((labels(node, pod, flow), (flow.total.as_ref()?, flow.open))))
        })
    });
    out.group("skep_mesh", flows)
        .value("open_connections", "Open TCP connections.", |(_, open)| open)
        .value("connections_total", "Attempted connections.", |(total, _)| {
            total.connections
        })
        .value(
            "failed_connections_total",
            "Connections that were not established.",
            |(total, _)| total.failed_connections,
        )
        .value("request_bytes_total", "Bytes from clients.", |(total, _)| {
            total.request_bytes
        })
        .value("response_bytes_total", "Bytes from servers.", |(total, _)| {
            total.response_bytes
        })
        .value(
            "server_errors_total",
            "HTTP/1 responses with a status from 500 on.",
            |(total, _)| total.server_errors,
        )
        .family(
            "response_latency_seconds",
            "histogram",
            "Time from a request to the start of its response.",
            &|(total, _), out| histogram(total, out),
        );
}

fn labels(node: &NodeReading<'_>, pod: &Pod, flow: &Flow) -> Labels {
    let client = names(&flow.client);
    let server = names(&flow.server);
    node.labels.clone().and(&[
        ("namespace", &pod.metadata.namespace),
        ("pod", &pod.metadata.name),
        ("direction", if flow.inbound { "inbound" } else { "outbound" }),
        ("client_namespace", client[0]),
        ("client_workload", client[1]),
        ("client_service_account", client[2]),
        ("server_namespace", server[0]),
        ("server_workload", server[1]),
        ("server_service_account", server[2]),
        ("port", &flow.port.to_string()),
        ("mtls", &flow.mtls.to_string()),
    ])
}

fn histogram(total: &FlowCounters, out: &mut Samples<'_>) {
    let seconds = |micros: u64| micros as f64 / 1e6;
    let all = total.response_count() as f64;
    let mut below = 0.0;
    for (count, bound) in total.responses.iter().zip(LATENCY_BOUNDS_MICROS) {
        below += *count as f64;
        out.put_suffixed("_bucket", &[("le", &seconds(bound).to_string())], below);
    }
    out.put_suffixed("_bucket", &[("le", "+Inf")], all);
    out.put_suffixed("_sum", &[], seconds(total.latency_micros));
    out.put_suffixed("_count", &[], all);
}
