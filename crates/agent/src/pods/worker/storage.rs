//! Whether a pod's containers hold more of the node's disk than they may (`limits.ephemeral-storage`).

use std::{sync::Arc, time::Duration};

use skep_agent_node::volumes::Volumes;
use skep_agent_runtime::{ContainerId, Runtime, RuntimeError, blocking::blocking};
use skep_api::{Container, Pod, Quantity};

const STORAGE: &str = "ephemeral-storage";

/// How often the disk usage of a pod with limits is measured.
pub(super) const MEASURE_EVERY: Duration = Duration::from_secs(10);

/// True if a container or an emptyDir volume has a limit.
pub(super) fn is_limited(pod: &Pod) -> bool {
    let mut empty_dirs = pod
        .spec
        .volumes
        .iter()
        .filter_map(|volume| volume.empty_dir.as_ref());
    has_limit(pod) || empty_dirs.any(|empty_dir| empty_dir.size_limit.is_some())
}

/// True if a container has a limit.
pub(super) fn has_limit(pod: &Pod) -> bool {
    let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
    containers.any(|container| limit(container).is_some())
}

/// Why the pod is to be evicted, in Kubernetes' words: a container's own files and its log are over its limit, or with the pod's
/// emptyDir volumes over all limits together. `runs` are the containers that run.
pub(super) async fn exceeded(
    runtime: &dyn Runtime,
    volumes: &Volumes,
    pod: &Arc<Pod>,
    runs: &[(String, ContainerId)],
) -> Result<Option<String>, RuntimeError> {
    let mut used = 0u64;
    for (name, id) in runs {
        let usage = runtime.usage(id, true).await?.unwrap_or_default();
        let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        let limit = containers
            .find(|container| container.name == *name)
            .and_then(limit);
        if let Some(limit) = limit.filter(|limit| usage.disk_bytes > bytes(*limit)) {
            return Ok(Some(format!(
                "Container {name} exceeded its local ephemeral storage limit \"{limit}\". "
            )));
        }
        used = used.saturating_add(usage.disk_bytes);
    }
    let Some(all) = limit_of_all(pod) else {
        return Ok(None);
    };
    let owned = volumes.clone();
    let measured = Arc::clone(pod);
    let volumes = blocking(move || owned.usage(&measured)).await;
    let used = used.saturating_add(volumes.unwrap_or_default());
    Ok((used > bytes(all))
        .then(|| format!("Pod ephemeral local storage usage exceeds the total limit of containers {all}. ")))
}

/// `None` where one of the containers may use as much as there is.
fn limit_of_all(pod: &Pod) -> Option<Quantity> {
    let limits = pod.spec.lasting_containers().map(limit);
    let sum = limits
        .map(|limit| limit.map(bytes))
        .sum::<Option<u64>>()
        .and_then(|bytes| i64::try_from(bytes).ok());
    sum.map(Quantity::from_bytes)
}

/// Zero means that nothing is stated.
fn limit(container: &Container) -> Option<Quantity> {
    let limit = container.resources.limits.get(STORAGE);
    limit.filter(|limit| !limit.is_zero()).copied()
}

fn bytes(quantity: Quantity) -> u64 {
    u64::try_from(quantity.units()).unwrap_or(0)
}
