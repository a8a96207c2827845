//! Connects a pod. Until then the gate holds the process back that its network namespace was made for.

use std::{sync::Arc, time::Duration};

use skep_api::{DnsPolicy, Pod};

use super::execute::Job;
use crate::{
    blocking::blocking,
    network::has_begun,
    runtime::{Container, ContainerNetwork, RunState, RuntimeError},
    shared::Shared,
    spec::{ContainerKind, ContainerLabels, gate},
};

/// How long the gate may take once the pod is connected.
const BEGIN_WITHIN: Duration = Duration::from_secs(30);

/// Connects the pod of a container that was just started, and returns once it runs its command.
///
/// # Errors
/// [`RuntimeError::Invalid`] where the command cannot be executed.
pub(super) async fn begin(job: &Job, id: &str) -> Result<(), RuntimeError> {
    let (shared, pod) = (&job.shared, &job.desired.pod);
    let found = shared.runtime.container(id).await?;
    let container =
        found.ok_or_else(|| RuntimeError::Engine(format!("container {id} is gone right after its start")))?;
    let labels = ContainerLabels::parse(&container.labels).unwrap_or_default();
    if let (Some(address), true) = (job.address, labels.kind != ContainerKind::Init) {
        let opened = shared.network.open_ports(pod, address).await;
        opened.map_err(RuntimeError::Engine)?;
    }
    connect(shared, pod, &container).await?;
    let begun = tokio::time::timeout(BEGIN_WITHIN, has_begun(&shared.gate, container.pid)).await;
    match begun {
        Ok(true) => Ok(()),
        // It has ended: for want of its command, or by itself, which the engine tells of.
        Ok(false) => refusal(shared, labels).await.map_or(Ok(()), |words| Err(RuntimeError::Invalid(words))),
        Err(_) => Err(RuntimeError::Engine(
            "the container does not begin although its pod is connected; does its seccomp profile allow netlink sockets?".to_owned(),
        )),
    }
}

/// Has the names of the cluster's services answered on the node's own network, where the pod looks there.
pub(super) async fn serve_names(shared: &Shared, pod: &Pod) -> Result<(), RuntimeError> {
    if !pod.spec.host_network || pod.spec.dns_policy != DnsPolicy::ClusterFirstWithHostNet {
        return Ok(());
    }
    let served = shared.network.serve_node(&shared.config.node_name).await;
    served.map_err(RuntimeError::Engine)
}

/// Connects the pod of a container that runs, where that has the pod's network namespace. Repeated, it changes nothing.
///
/// One of an earlier release is on a bridge of the engine: it leaves that, and keeps its address.
pub(super) async fn connect(
    shared: &Shared,
    pod: &Arc<Pod>,
    container: &Container,
) -> Result<(), RuntimeError> {
    let labels = ContainerLabels::parse(&container.labels);
    let address = labels.and_then(|labels| labels.pod_address);
    let is_running = matches!(container.state, RunState::Running { .. });
    let Some(address) = address.filter(|_| is_running && container.network != ContainerNetwork::Shared)
    else {
        return Ok(());
    };
    let admitted = shared.network.admit(pod, address, container.pid).await;
    let member = admitted.map_err(RuntimeError::Engine)?;
    if let ContainerNetwork::Engine(bridge) = &container.network {
        shared.runtime.leave_network(bridge, &container.id).await?;
    }
    shared
        .network
        .connect(&member)
        .await
        .map_err(RuntimeError::Engine)
}

/// Why the gate could not execute the command.
async fn refusal(shared: &Arc<Shared>, labels: ContainerLabels) -> Option<String> {
    let shared = Arc::clone(shared);
    let words = blocking(move || {
        shared
            .volumes
            .termination_message(&labels.pod_uid, &labels.container_name, labels.attempt)
    });
    gate::refusal(&words.await).map(str::to_owned)
}
