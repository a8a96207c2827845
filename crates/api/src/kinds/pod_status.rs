//! Observed state of pods and containers.

use serde::{Deserialize, Serialize};

use crate::{
    Condition, PodExtendedResourceClaimStatus, PodResourceClaimStatus, RecursiveReadOnly, ResourceList,
    ResourceRequirements, Time, is_default,
};

/// Observed state of a pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodStatus {
    /// Phase in the pod's life cycle.
    pub phase: PodPhase,
    /// Conditions: PodScheduled, Initialized, ContainersReady, Ready.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// Cause of the phase, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// Short machine-readable cause, in CamelCase.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The node's address.
    #[serde(skip_serializing_if = "is_default", rename = "hostIP")]
    pub host_ip: String,
    /// The pod's address.
    #[serde(skip_serializing_if = "is_default", rename = "podIP")]
    pub pod_ip: String,
    /// The same, one for each IP family.
    #[serde(skip_serializing_if = "is_default", rename = "podIPs")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "ip")))]
    pub pod_ips: Vec<PodIp>,
    /// When the node's agent accepted the pod.
    #[serde(skip_serializing_if = "is_default")]
    pub start_time: Option<Time>,
    /// Init containers, in the order of the spec.
    #[serde(skip_serializing_if = "is_default")]
    pub init_container_statuses: Vec<ContainerStatus>,
    /// Containers, in the order of the spec.
    #[serde(skip_serializing_if = "is_default")]
    pub container_statuses: Vec<ContainerStatus>,
    /// Ephemeral containers, in the order of the spec.
    #[serde(skip_serializing_if = "is_default")]
    pub ephemeral_container_statuses: Vec<ContainerStatus>,
    /// The node on which pods of lower priority are being preempted for this pod.
    #[serde(skip_serializing_if = "is_default")]
    pub nominated_node_name: String,
    /// Quality of service class.
    #[serde(skip_serializing_if = "is_default")]
    pub qos_class: Option<QosClass>,
    /// The node's addresses, one for each IP family.
    #[serde(skip_serializing_if = "is_default", rename = "hostIPs")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "ip")))]
    pub host_ips: Vec<PodIp>,
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// The requests that the node has granted to a pod with its own `resources`.
    #[serde(skip_serializing_if = "is_default")]
    pub allocated_resources: ResourceList,
    /// The pod's own requests and limits that are in effect.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: Option<Box<ResourceRequirements>>,
    /// The ResourceClaims that were made from templates.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "retainKeys")))]
    pub resource_claim_statuses: Vec<PodResourceClaimStatus>,
    /// The ResourceClaim that another scheduler made for extended resources.
    #[serde(skip_serializing_if = "is_default")]
    pub extended_resource_claim_status: Option<Box<PodExtendedResourceClaimStatus>>,
}

impl PodStatus {
    /// The status of the container of this name, be it an init, regular or ephemeral one.
    pub fn container(&self, name: &str) -> Option<&ContainerStatus> {
        let lists = [
            &self.container_statuses,
            &self.init_container_statuses,
            &self.ephemeral_container_statuses,
        ];
        lists.into_iter().flatten().find(|status| status.name == name)
    }
}

/// Phase in a pod's life cycle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PodPhase {
    /// Not scheduled yet, or not all containers have started.
    #[default]
    Pending,
    /// Scheduled, and at least one container runs or is being restarted.
    Running,
    /// All containers exited successfully and are not restarted.
    Succeeded,
    /// All containers exited, at least one with a failure, and are not restarted.
    Failed,
    /// The node does not respond.
    Unknown,
}

/// Quality of service: how far a pod's resources are guaranteed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum QosClass {
    /// No requests and no limits.
    #[default]
    BestEffort,
    /// Some requests or limits.
    Burstable,
    /// Requests equal limits for every container.
    Guaranteed,
}

/// An address of a pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodIp {
    /// The address.
    pub ip: String,
}

/// Observed state of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerStatus {
    /// Name within the pod.
    pub name: String,
    /// Current state.
    pub state: ContainerState,
    /// State in which the previous run ended.
    #[serde(skip_serializing_if = "is_default", rename = "lastState")]
    pub last_state: ContainerState,
    /// True if the container runs and its readiness probe succeeds.
    pub ready: bool,
    /// Number of restarts.
    pub restart_count: i32,
    /// The image it runs.
    pub image: String,
    /// The image's digest or id.
    #[serde(rename = "imageID")]
    pub image_id: String,
    /// The engine's id, such as `docker://4f3c…`.
    #[serde(skip_serializing_if = "is_default", rename = "containerID")]
    pub container_id: String,
    /// True once the startup probe has succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub started: Option<bool>,
    /// Devices and CPUs assigned to the container.
    #[serde(skip_serializing_if = "is_default")]
    pub allocated_resources_status: Vec<ResourceStatus>,
    /// The requests and limits that the running container has.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: Option<Box<ResourceRequirements>>,
    /// The requests that the node has granted.
    #[serde(skip_serializing_if = "is_default")]
    pub allocated_resources: ResourceList,
    /// The mounted volumes.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "mountPath")))]
    pub volume_mounts: Vec<VolumeMountStatus>,
    /// The user of the first process.
    #[serde(skip_serializing_if = "is_default")]
    pub user: Option<Box<ContainerUser>>,
    /// The signal that stops the container.
    #[serde(skip_serializing_if = "is_default")]
    pub stop_signal: Option<String>,
}

/// A mounted volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeMountStatus {
    /// The volume's name.
    pub name: String,
    /// Path in the container.
    pub mount_path: String,
    /// True if it is mounted read-only.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only: bool,
    /// Whether that also holds for the mounts below it.
    #[serde(skip_serializing_if = "is_default")]
    pub recursive_read_only: Option<RecursiveReadOnly>,
}

/// The user of a container's first process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerUser {
    /// On Linux.
    #[serde(skip_serializing_if = "is_default")]
    pub linux: Option<LinuxContainerUser>,
}

/// A user on Linux.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LinuxContainerUser {
    /// The user id.
    pub uid: i64,
    /// The group id.
    pub gid: i64,
    /// Further groups.
    #[serde(skip_serializing_if = "is_default")]
    pub supplemental_groups: Vec<i64>,
}

/// Devices or CPUs of one resource that are assigned to a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceStatus {
    /// Name of the resource, such as `nvidia.com/gpu`; `cpu` for exclusive CPUs.
    pub name: String,
    /// The devices or CPUs.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: Vec<ResourceHealth>,
}

/// One device or CPU.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceHealth {
    /// Id of the device or CPU on its node.
    #[serde(rename = "resourceID")]
    pub resource_id: String,
    /// Health of the device or CPU.
    pub health: ResourceHealthStatus,
    /// The cause of that health, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: Option<String>,
}

/// Health of a device or CPU.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ResourceHealthStatus {
    /// Present and working.
    Healthy,
    /// Missing or not working.
    Unhealthy,
    /// Not known.
    #[default]
    Unknown,
}

/// State of a container; at most one field is set, none means waiting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerState {
    /// Not started yet.
    #[serde(skip_serializing_if = "is_default")]
    pub waiting: Option<ContainerStateWaiting>,
    /// Running.
    #[serde(skip_serializing_if = "is_default")]
    pub running: Option<ContainerStateRunning>,
    /// Exited.
    #[serde(skip_serializing_if = "is_default")]
    pub terminated: Option<Box<ContainerStateTerminated>>,
}

/// A container that has not started yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerStateWaiting {
    /// Cause, such as `ContainerCreating`, `ImagePullBackOff`, `CrashLoopBackOff`.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The cause, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

/// A running container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerStateRunning {
    /// When it started.
    #[serde(skip_serializing_if = "is_default")]
    pub started_at: Option<Time>,
}

/// A container that has exited.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerStateTerminated {
    /// Its exit code; 128 plus the signal's number where a signal ended it.
    pub exit_code: i32,
    /// The signal that ended it.
    #[serde(skip_serializing_if = "is_default")]
    pub signal: i32,
    /// Cause: `Completed`, `Error`, `OOMKilled`, `ContainerCannotRun`, …
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// Termination message of the container.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// When it started.
    #[serde(skip_serializing_if = "is_default")]
    pub started_at: Option<Time>,
    /// When it exited.
    #[serde(skip_serializing_if = "is_default")]
    pub finished_at: Option<Time>,
    /// The engine's id.
    #[serde(skip_serializing_if = "is_default", rename = "containerID")]
    pub container_id: String,
}
