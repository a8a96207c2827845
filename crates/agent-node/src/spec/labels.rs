//! Labels by which the agent finds its containers again, and rebuilds what it knew from the engine alone.

use std::{collections::BTreeMap, net::Ipv4Addr};

use skep_api::{Container, Pod};

use super::{ContainerKind, Inputs, container_hash};

/// The labels' names.
pub mod label {
    pub use skep_api::marks::{
        ENGINE_ATTEMPT as ATTEMPT, ENGINE_CLUSTER as CLUSTER, ENGINE_CONTAINER_KIND as CONTAINER_KIND,
        ENGINE_CONTAINER_NAME as CONTAINER_NAME, ENGINE_CPUS as CPUS, ENGINE_DATA_DIR as DATA_DIR,
        ENGINE_DEVICES as DEVICES, ENGINE_GRACE_SECONDS as GRACE_SECONDS,
        ENGINE_HEALTH_CHECK as HEALTH_CHECK, ENGINE_IMAGE_VOLUMES as IMAGE_VOLUMES, ENGINE_NODE as NODE,
        ENGINE_POD_ADDRESS as POD_ADDRESS, ENGINE_POD_NAME as POD_NAME,
        ENGINE_POD_NAMESPACE as POD_NAMESPACE, ENGINE_POD_UID as POD_UID, ENGINE_SHIM as SHIM,
        ENGINE_SPEC_HASH as SPEC_HASH,
    };
}

/// The labels that every container of this node of this cluster carries: what to list and watch by.
pub fn node_labels(cluster: &str, node: &str) -> BTreeMap<String, String> {
    BTreeMap::from([
        (label::CLUSTER.to_owned(), cluster.to_owned()),
        (label::NODE.to_owned(), node.to_owned()),
    ])
}

/// A container's labels, read back.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ContainerLabels {
    /// The pod's uid.
    pub pod_uid: String,
    /// The pod's name.
    pub pod_name: String,
    /// The pod's namespace.
    pub pod_namespace: String,
    /// The pod's address; `None` on the node's network.
    pub pod_address: Option<Ipv4Addr>,
    /// Seconds the pod's containers have to end.
    pub grace_seconds: i64,
    /// The container's name within the pod; empty for a holder.
    pub container_name: String,
    /// The container's role in its pod.
    pub kind: ContainerKind,
    /// How often it was started before.
    pub attempt: u32,
    /// [`container_hash`] when it was made.
    pub spec_hash: String,
}

impl ContainerLabels {
    /// Reads them back; `None` where the container is not one of a pod's.
    pub fn parse(labels: &BTreeMap<String, String>) -> Option<Self> {
        let text = |name: &str| labels.get(name).cloned().unwrap_or_default();
        Some(Self {
            pod_uid: labels.get(label::POD_UID)?.clone(),
            pod_name: labels.get(label::POD_NAME)?.clone(),
            pod_namespace: text(label::POD_NAMESPACE),
            pod_address: text(label::POD_ADDRESS).parse().ok(),
            grace_seconds: text(label::GRACE_SECONDS).parse().unwrap_or(30),
            container_name: text(label::CONTAINER_NAME),
            kind: ContainerKind::parse(labels.get(label::CONTAINER_KIND)?)?,
            attempt: text(label::ATTEMPT).parse().unwrap_or(0),
            spec_hash: text(label::SPEC_HASH),
        })
    }
}

/// The labels of one run of a container; `container` is `None` for the holder.
pub(super) fn labels(
    pod: &Pod,
    container: Option<&Container>,
    inputs: &Inputs<'_>,
) -> BTreeMap<String, String> {
    let mut labels = node_labels(inputs.cluster, inputs.node);
    let mut put = |name: &str, value: String| labels.insert(name.to_owned(), value);
    put(label::POD_UID, pod.metadata.uid.clone());
    put(label::POD_NAME, pod.metadata.name.clone());
    put(label::POD_NAMESPACE, pod.metadata.namespace.clone());
    // Falco, cAdvisor and log shippers find a container's pod by the kubelet's labels.
    put("io.kubernetes.pod.uid", pod.metadata.uid.clone());
    put("io.kubernetes.pod.name", pod.metadata.name.clone());
    put("io.kubernetes.pod.namespace", pod.metadata.namespace.clone());
    let name = container.map_or("POD", |container| &container.name);
    put("io.kubernetes.container.name", name.to_owned());
    if let (Some(address), false) = (inputs.address, pod.spec.host_network) {
        put(label::POD_ADDRESS, address.to_string());
    }
    put(
        label::GRACE_SECONDS,
        pod.spec.termination_grace_period_seconds.to_string(),
    );
    put(
        label::CONTAINER_NAME,
        container.map_or_default(|container| container.name.clone()),
    );
    put(label::CONTAINER_KIND, inputs.kind.to_string());
    for (name, text) in [
        (label::DEVICES, &inputs.grant.label),
        (label::CPUS, &inputs.grant.cpus),
    ] {
        if !text.is_empty() {
            put(name, text.clone());
        }
    }
    put(label::ATTEMPT, inputs.attempt.to_string());
    put(label::SPEC_HASH, container.map_or_default(container_hash));
    labels
}
