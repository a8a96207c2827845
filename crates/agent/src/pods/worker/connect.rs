//! Connects a pod. Until then the gate holds the process back that its network namespace was made for.

use std::{sync::Arc, time::Duration};

use skep_agent_node::{
    config::AgentConfig,
    spec::{ContainerKind, ContainerLabels, gate},
};
use skep_agent_runtime::{Container, ContainerNetwork, RunState, RuntimeError, blocking::blocking};
use skep_api::{DnsPolicy, Pod};

use super::{connector::Connector, job::Job};
use crate::network::{Network, has_begun, is_held};

/// How long the gate may take once the pod is connected.
const GATE_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause before an inspection is repeated.
const INSPECT_RETRY: Duration = Duration::from_secs(1);

/// Connects the pod of a container that was just started, and returns once it runs its command.
///
/// # Errors
/// [`RuntimeError::Invalid`] where the command cannot be executed.
pub(super) async fn begin(job: &Job, id: &str) -> Result<(), RuntimeError> {
    let connector = &job.executor.connector;
    let pod = &job.desired.pod;
    let found = connector.runtime.container(id).await?;
    let container =
        found.ok_or_else(|| RuntimeError::Engine(format!("container {id} is gone right after its start")))?;
    let labels = ContainerLabels::parse(&container.labels).unwrap_or_default();
    if let (Some(address), true) = (job.address, labels.kind != ContainerKind::Init) {
        let opened = connector.network.open_ports(pod, address).await;
        opened.map_err(RuntimeError::Engine)?;
    }
    connect(connector, pod, &container).await?;
    let begun = tokio::time::timeout(GATE_TIMEOUT, has_begun(&connector.gate, container.pid)).await;
    match begun {
        Ok(true) => Ok(()),
        // The process has exited: for want of its command, or by itself, which the engine reports.
        Ok(false) => refusal(connector, labels).await.map_or(Ok(()), |words| Err(RuntimeError::Invalid(words))),
        Err(_) => Err(RuntimeError::Engine(
            "the container does not begin although its pod is connected; does its seccomp profile allow netlink sockets?".to_owned(),
        )),
    }
}

/// The engine calls a container running while the gate holds it. Taken as only created, it has its start resumed.
pub(super) fn reset_if_held(connector: &Connector, container: &mut Container) {
    if matches!(container.state, RunState::Running { .. }) && is_held(&connector.gate, container.pid) {
        container.state = RunState::Created;
    }
}

/// Serves cluster DNS on the node's own network, if the pod's DNS policy needs that.
pub(super) async fn serve_names(
    network: &Network,
    config: &AgentConfig,
    pod: &Pod,
) -> Result<(), RuntimeError> {
    if !pod.spec.host_network || pod.spec.dns_policy != DnsPolicy::ClusterFirstWithHostNet {
        return Ok(());
    }
    let served = network.serve_node(&config.node_name).await;
    served.map_err(RuntimeError::Engine)
}

/// Connects the pod of a container that runs, where that has the pod's network namespace. Repeated, it changes nothing.
///
/// One of an earlier release is on a bridge of the engine: it leaves that, and keeps its address.
pub(super) async fn connect(
    connector: &Connector,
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
    let admitted = connector.network.admit(pod, address, container.pid).await;
    let member = admitted.map_err(RuntimeError::Engine)?;
    if let ContainerNetwork::Engine(bridge) = &container.network {
        connector.runtime.leave_network(bridge, &container.id).await?;
    }
    connector
        .network
        .connect(&member)
        .await
        .map_err(RuntimeError::Engine)
}

/// Waits for the inspection of a running container that was listed without its process id.
pub(super) async fn with_pid(connector: &Connector, listed: Container) -> Container {
    if listed.pid != 0 || !matches!(listed.state, RunState::Running { .. }) {
        return listed;
    }
    loop {
        match connector.runtime.container(&listed.id).await {
            Err(RuntimeError::Unavailable(_)) => tokio::time::sleep(INSPECT_RETRY).await,
            found => return found.ok().flatten().unwrap_or(listed),
        }
    }
}

/// Why the gate could not execute the command.
async fn refusal(connector: &Arc<Connector>, labels: ContainerLabels) -> Option<String> {
    let volumes = connector.volumes.clone();
    let words = blocking(move || {
        volumes.termination_message(&labels.pod_uid, &labels.container_name, labels.attempt)
    });
    gate::refusal(&words.await).map(str::to_owned)
}
