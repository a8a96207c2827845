//! Measures the usage of this node's pods.

use std::{collections::BTreeMap, os::unix::fs::MetadataExt, path::Path, sync::Arc};

use skep_agent_node::{
    NodeIdentity,
    config::{Pressure, Signal},
    spec::ContainerLabels,
    volumes::Volumes,
};
use skep_agent_runtime::{Container, RunState, Runtime, RuntimeError, blocking::blocking};
use skep_api::{Pod, ResourceRequirements};

use super::rank::{ContainerUse, PodUse};

/// The data that shares the file system of a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OnDisk {
    /// Writable layers and logs of containers.
    pub(super) containers: bool,
    pub(super) volumes: bool,
}

impl OnDisk {
    /// Determines what is on the disk of this signal; everything, if there is only one disk.
    pub(super) fn of(signal: Signal, nodefs: &Path, imagefs: Option<&Path>) -> Self {
        let device = |path: &Path| {
            path.ancestors()
                .find_map(|path| path.metadata().ok())
                .map(|meta| meta.dev())
        };
        let same = imagefs.is_none_or(|imagefs| device(imagefs) == device(nodefs));
        let of_images = matches!(signal, Signal::ImagefsAvailable | Signal::ImagefsInodesFree);
        let is_disk = signal.pressure() == Pressure::Disk;
        Self {
            containers: is_disk && (same || of_images),
            volumes: is_disk && (same || !of_images),
        }
    }
}

/// Running containers by the uid of their pod.
pub(super) type Running = BTreeMap<String, Vec<(ContainerLabels, Container)>>;

/// The running containers of this node.
pub(super) async fn running(identity: &NodeIdentity, runtime: &dyn Runtime) -> Result<Running, RuntimeError> {
    let labels = identity.labels();
    let mut by_pod: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for container in runtime.containers(&labels).await? {
        let labels = ContainerLabels::parse(&container.labels);
        if let (Some(labels), RunState::Running { .. }) = (labels, &container.state) {
            by_pod
                .entry(labels.pod_uid.clone())
                .or_default()
                .push((labels, container));
        }
    }
    Ok(by_pod)
}

/// A pod's usage. A container that has just exited uses nothing.
pub(super) async fn of_pod(
    runtime: &dyn Runtime,
    volumes: &Volumes,
    pod: &Arc<Pod>,
    containers: &[(ContainerLabels, Container)],
    on_disk: OnDisk,
) -> Result<PodUse, RuntimeError> {
    let mut used = PodUse {
        uid: pod.metadata.uid.clone(),
        key: pod.metadata.key().to_string(),
        priority: pod.spec.priority.unwrap_or_default(),
        memory_request: request(&pod.spec.resources, "memory"),
        ..PodUse::default()
    };
    for (labels, container) in containers {
        let name = &labels.container_name;
        let usage = runtime
            .usage(&container.id, on_disk.containers)
            .await?
            .unwrap_or_default();
        let spec = &pod.spec;
        let wanted = spec
            .containers
            .iter()
            .chain(&spec.init_containers)
            .find(|c| c.name == *name);
        let request = |resource| wanted.map_or(0, |wanted| request(&wanted.resources, resource));
        used.containers.push(ContainerUse {
            name: name.clone(),
            memory_bytes: usage.memory_bytes,
            memory_request: request("memory"),
            disk_bytes: usage.disk_bytes,
            disk_request: request("ephemeral-storage"),
            pids: usage.pids,
        });
    }
    if on_disk.volumes {
        let volumes = volumes.clone();
        let pod = Arc::clone(pod);
        let bytes = blocking(move || volumes.usage(&pod)).await;
        used.volume_bytes = bytes.unwrap_or_default();
    }
    Ok(used)
}

fn request(resources: &ResourceRequirements, name: &str) -> u64 {
    let requested = resources
        .requests
        .get(name)
        .or_else(|| resources.limits.get(name));
    requested
        .and_then(|amount| u64::try_from(amount.units()).ok())
        .unwrap_or(0)
}
