//! The actions that `step` can request for a pod.

use std::time::Duration;

use skep_agent_node::PodEvent;
use skep_agent_runtime::ContainerId;

/// An action for a pod. The executor has no choices left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Set up the pod's volumes, or update their contents.
    SetUpVolumes,
    /// Allocate an address for the pod.
    TakeAddress,
    /// Allocate the pod's devices and exclusive CPUs.
    TakeDevices,
    /// Create and start the holder.
    StartHolder,
    /// Pull the image for a run if necessary.
    EnsureImage {
        /// The container.
        container: String,
        /// The run.
        attempt: u32,
    },
    /// Create and start a container.
    Start {
        /// The container.
        container: String,
        /// The run.
        attempt: u32,
        /// Consecutive crashes before this run.
        crashes: u32,
    },
    /// Start a container that exists already.
    Resume {
        /// The container.
        container: String,
        /// The run.
        id: ContainerId,
    },
    /// Run the postStart hook.
    PostStart {
        /// The container.
        container: String,
        /// The run.
        id: ContainerId,
    },
    /// Run the preStop hook of a sidecar, which is stopped later.
    PreStop {
        /// The container.
        container: String,
        /// The run.
        id: ContainerId,
        /// The longest that the hook may take.
        grace: Duration,
    },
    /// Run the preStop hook, then stop the container, and kill it after `grace` in total.
    Stop {
        /// The container.
        container: String,
        /// The run.
        id: ContainerId,
        /// Grace period for hook and termination.
        grace: Duration,
        /// True to run the hook.
        pre_stop: bool,
    },
    /// Give a running container the resources that the pod states for it.
    Resize {
        /// The container.
        container: String,
        /// The run.
        id: ContainerId,
    },
    /// Give the pod's cgroup and its running containers the resources that the pod states.
    ResizePod {
        /// The containers with their runs.
        runs: Vec<(String, ContainerId)>,
    },
    /// Remove a container.
    Remove {
        /// The run.
        id: ContainerId,
    },
    /// Delete the pod's volumes.
    TearDownVolumes,
    /// Release the address.
    FreeAddress,
    /// Release devices and CPUs.
    FreeDevices,
    /// Record an event.
    EmitEvent(PodEvent),
}

/// The target of an action. At most one action runs for each, and failures are counted for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Work {
    /// The volumes.
    Volumes,
    /// The address.
    Address,
    /// Devices and CPUs.
    Devices,
    /// The holder.
    Holder,
    /// The image of a container.
    Image(String),
    /// The start of a container.
    Start(String),
    /// The postStart hook of a run.
    Hook(ContainerId),
    /// The preStop hook of a sidecar's run.
    PreStop(ContainerId),
    /// The end of a run.
    Stop(ContainerId),
    /// The resources of a run.
    Resize(ContainerId),
    /// The pod's own resources.
    ResizePod,
    /// The removal of a run.
    Remove(ContainerId),
}

impl Action {
    /// The action's target; `None` if it needs no executor.
    pub(crate) fn work(&self) -> Option<Work> {
        Some(match self {
            Self::SetUpVolumes | Self::TearDownVolumes => Work::Volumes,
            Self::TakeAddress | Self::FreeAddress => Work::Address,
            Self::TakeDevices | Self::FreeDevices => Work::Devices,
            Self::StartHolder => Work::Holder,
            Self::EnsureImage { container, .. } => Work::Image(container.clone()),
            Self::Start { container, .. } | Self::Resume { container, .. } => Work::Start(container.clone()),
            Self::PostStart { id, .. } => Work::Hook(id.clone()),
            Self::PreStop { id, .. } => Work::PreStop(id.clone()),
            Self::Stop { id, .. } => Work::Stop(id.clone()),
            Self::Resize { id, .. } => Work::Resize(id.clone()),
            Self::ResizePod { .. } => Work::ResizePod,
            Self::Remove { id } => Work::Remove(id.clone()),
            Self::EmitEvent(_) => return None,
        })
    }
}
