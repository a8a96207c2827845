//! Nodes with what fills them. Computed here, so that a browser need not download every pod of the cluster.

use serde_json::{Value, json};
use skep_access::{Attributes, Caller, allows};
use skep_api::{Kind, Node, Pod, Quantity, ResourceList, well_known};

use crate::{clock::now, dashboard::Dashboard, failure::Failure};

pub(super) const METRICS_GROUP: &str = "metrics.k8s.io";

const NODES_MAX: usize = 60;

/// The first nodes whose names contain `search`, unready ones first. Pods and usage are `null` without the right to list them.
pub(super) fn nodes(dashboard: &Dashboard, caller: &Caller, search: &str) -> Result<Value, Failure> {
    dashboard
        .authorizer
        .authorize(caller, &Attributes::collection("list", Kind::Node, ""))?;
    let state = dashboard.replica.view();
    let sees_pods = allows(
        &state,
        &caller.user,
        &Attributes::collection("list", Kind::Pod, ""),
    );
    let sees_usage = allows(
        &state,
        &caller.user,
        &Attributes::resource("list", METRICS_GROUP, "nodes"),
    );
    let mut nodes: Vec<&Node> = state
        .list::<Node>(None)
        .filter(|node| node.metadata.name.contains(search))
        .collect();
    nodes.sort_by_key(|node| node.is_ready());
    let items = nodes.iter().take(NODES_MAX).map(|node| {
        let name = &node.metadata.name;
        let pods = state.pods_on(name).filter(|pod| !pod.is_terminal()).map(pod);
        let used = dashboard.usage.window().node(name, now()).filter(|_| sees_usage);
        json!({
            "name": name,
            "ready": node.is_ready(),
            "cordoned": node.spec.unschedulable,
            "pool": node.metadata.labels.get(well_known::POOL),
            "zone": node.metadata.labels.get(well_known::ZONE),
            "allocatable": amounts(&node.status.allocatable),
            "used": used.map(|used| json!({ "cores": used.nanocores as f64 / 1e9, "memoryBytes": used.memory_bytes })),
            "pods": sees_pods.then(|| pods.collect::<Value>()),
        })
    });
    Ok(json!({ "items": items.collect::<Value>(), "total": nodes.len() }))
}

fn pod(pod: &Pod) -> Value {
    let meta = &pod.metadata;
    json!({
        "namespace": meta.namespace,
        "name": meta.name,
        "owner": meta.controller().map_or(&meta.name, |owner| &owner.name),
        "requests": amounts(&pod.requests()),
    })
}

fn amounts(resources: &ResourceList) -> Value {
    json!({
        "cores": resources.get("cpu").map_or(0, Quantity::millis) as f64 / 1e3,
        "memoryBytes": resources.get("memory").map_or(0, Quantity::units),
    })
}
