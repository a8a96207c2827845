//! Measures the usage of this node's pods.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use skep_agent_node::{
    NodeIdentity,
    config::{Pressure, Signal},
    spec::ContainerLabels,
    volumes::{HIDDEN_BYTES, Volumes, walk},
};
use skep_agent_runtime::{Container, RunState, Runtime, RuntimeError, blocking::blocking};
use skep_api::{Pod, ResourceRequirements};

use super::{
    levels::is_one_disk,
    rank::{ContainerUse, PodUse},
};

/// The data that shares the file system of a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OnDisk {
    /// Writable layers and logs of containers.
    pub(super) containers: bool,
    pub(super) volumes: bool,
    /// True if its inodes are measured, not its bytes.
    inodes: bool,
}

impl OnDisk {
    /// Determines what is on the disk of this signal; everything, if there is only one disk.
    pub(super) fn of(signal: Signal, nodefs: &Path, imagefs: Option<&Path>) -> Self {
        let same = is_one_disk(nodefs, imagefs);
        let of_images = matches!(signal, Signal::ImagefsAvailable | Signal::ImagefsInodesFree);
        let is_disk = signal.pressure() == Pressure::Disk;
        Self {
            containers: is_disk && (same || of_images),
            volumes: is_disk && (same || !of_images),
            inodes: signal.is_inodes(),
        }
    }
}

/// Containers by the uid of their pod.
pub(super) type Containers = BTreeMap<String, Vec<(ContainerLabels, Container)>>;

/// The containers of this node that hold some of a signal's resource. Those that have exited still hold their files.
pub(super) async fn containers(
    identity: &NodeIdentity,
    runtime: &dyn Runtime,
    signal: Signal,
) -> Result<Containers, RuntimeError> {
    let mut by_pod = Containers::new();
    for container in runtime.containers(&identity.labels()).await? {
        let holds =
            signal.pressure() == Pressure::Disk || matches!(container.state, RunState::Running { .. });
        if let Some(labels) = ContainerLabels::parse(&container.labels).filter(|_| holds) {
            by_pod
                .entry(labels.pod_uid.clone())
                .or_default()
                .push((labels, container));
        }
    }
    Ok(by_pod)
}

/// A pod's usage. A container that has just been removed uses nothing.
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
            .usage(&container.id, on_disk.containers && !on_disk.inodes)
            .await?;
        let usage = usage.unwrap_or_default();
        let inodes = if on_disk.containers && on_disk.inodes {
            layer_inodes(runtime, &container.id).await
        } else {
            0
        };
        let spec = &pod.spec;
        let wanted = spec
            .containers
            .iter()
            .chain(&spec.init_containers)
            .find(|c| c.name == *name);
        // Several runs of a container share its request.
        let wanted = wanted.filter(|_| used.containers.iter().all(|known| known.name != *name));
        let request = |resource| wanted.map_or(0, |wanted| request(&wanted.resources, resource));
        used.containers.push(ContainerUse {
            name: name.clone(),
            memory_bytes: usage.memory_bytes,
            memory_request: request("memory"),
            disk_bytes: usage.disk_bytes,
            disk_request: request("ephemeral-storage"),
            inodes,
            pids: usage.pids,
        });
    }
    if on_disk.volumes {
        let volumes = volumes.clone();
        let pod = Arc::clone(pod);
        if on_disk.inodes {
            used.volume_inodes = blocking(move || volumes.inodes(&pod)).await.unwrap_or_default();
        } else {
            used.volume_bytes = blocking(move || volumes.usage(&pod)).await.unwrap_or_default();
        }
    }
    Ok(used)
}

/// A layer that is nested too deep to be measured counts as larger than any disk.
async fn layer_inodes(runtime: &dyn Runtime, id: &str) -> u64 {
    let Some(layer) = runtime.writable_layer(id).await else {
        return 0;
    };
    let counted = blocking(move || walk::inodes(&layer)).await;
    counted.map_or(0, |inodes| inodes.unwrap_or(HIDDEN_BYTES))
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
