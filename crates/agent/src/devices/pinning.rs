//! Applies exclusive CPUs: when a container gets some, the others are moved off them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_agent_node::{
    NodeIdentity,
    spec::{ContainerKind, ContainerLabels, label},
};
use skep_agent_runtime::{Container, ContainerId, RunState, Runtime, RuntimeError};
use tokio::time::MissedTickBehavior;

use super::Devices;

/// Interval between checks of all containers.
const EVERY: Duration = Duration::from_secs(10);

/// Runs for ever. Without exclusive CPUs, it only releases containers that an earlier configuration had pinned.
pub(crate) async fn run(identity: Arc<NodeIdentity>, runtime: Arc<dyn Runtime>, devices: Arc<Devices>) {
    identity.cluster_known().await;
    devices.settled().await;
    let mut tick = tokio::time::interval(EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut known = BTreeMap::new();
    loop {
        tokio::select! {
            _ = tick.tick() => {}
            () = devices.cpus_changed() => {}
        }
        match reconcile(&identity, &*runtime, &devices, &mut known).await {
            Ok(()) if devices.shared_cpus().is_empty() => return std::future::pending().await,
            Ok(()) => {}
            Err(error) => tracing::debug!(%error, "cannot update the CPU sets of containers; retrying"),
        }
    }
}

/// `known` has the CPUs that were set, by container id.
async fn reconcile(
    identity: &NodeIdentity,
    runtime: &dyn Runtime,
    devices: &Devices,
    known: &mut BTreeMap<ContainerId, String>,
) -> Result<(), RuntimeError> {
    let labels = identity.labels();
    let containers = runtime.containers(&labels).await?;
    known.retain(|id, _| containers.iter().any(|container| container.id == *id));
    let mut result = Ok(());
    for container in &containers {
        let Some(wanted) = wanted(devices, container) else {
            continue;
        };
        if known.get(&container.id) == Some(&wanted) {
            continue;
        }
        // A container whose exclusive CPUs are offline must not hold up the others.
        match runtime.set_cpus(&container.id, &wanted).await {
            Ok(()) => drop(known.insert(container.id.clone(), wanted)),
            Err(error) => result = Err(error),
        }
    }
    result
}

/// The CPUs to set for a container; `None` if they are correct.
fn wanted(devices: &Devices, container: &Container) -> Option<String> {
    let labels = ContainerLabels::parse(&container.labels)?;
    if labels.kind == ContainerKind::Holder || matches!(container.state, RunState::Exited { .. }) {
        return None;
    }
    let cpus = devices.grant(&labels.pod_uid, &labels.container_name).cpus;
    if !cpus.is_empty() {
        return Some(cpus);
    }
    let was_bound = container.labels.contains_key(label::CPUS);
    was_bound.then(|| devices.all_cpus())
}
