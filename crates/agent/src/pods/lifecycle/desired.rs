//! The desired state of a pod on this node.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_api::{Container, Pod, Time};

use crate::devices::Wants;

/// The role of a container in its pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// Runs to completion before later containers start.
    Init,
    /// Starts among the init containers, and runs as long as the pod.
    Sidecar,
    /// A regular container.
    Main,
    /// Added to the running pod; runs once, and has no effect on the phase or on readiness.
    Ephemeral,
}

impl Role {
    /// True for entries of `initContainers`.
    pub(crate) fn is_init(self) -> bool {
        matches!(self, Self::Init | Self::Sidecar)
    }

    /// False for containers that run to completion.
    pub(crate) fn lasts(self) -> bool {
        matches!(self, Self::Sidecar | Self::Main)
    }
}

/// The role of an entry of `initContainers`.
pub(crate) fn role_of_init(container: &Container) -> Role {
    if container.is_sidecar() {
        Role::Sidecar
    } else {
        Role::Init
    }
}

/// The beginning of the status message of a pod that the node has not admitted.
pub(crate) const REJECTED: &str = "Pod was rejected: ";

/// Why the node does not take a pod, or a resize of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Obstacle {
    /// As in the pod's status, such as `OutOfcpu` or `Deferred`.
    pub(crate) reason: String,
    pub(crate) message: String,
}

/// Stops a pod for a shutdown of its node. The pod keeps its address and its files, and runs again afterwards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Suspension {
    pub(crate) since: Time,
    /// Caps the pod's own grace period.
    pub(crate) grace_max: Duration,
}

/// The desired state of a pod.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Desired {
    /// The latest version from the server, with the resources that the node has granted.
    pub(crate) pod: Arc<Pod>,
    /// Set if the node has rejected the pod.
    pub(crate) rejection: Option<Obstacle>,
    /// Set while the node does not grant a resize.
    pub(crate) resize_pending: Option<Obstacle>,
    /// Set if the pod is to be terminated: its grace period.
    pub(crate) ending: Option<Duration>,
    /// Set by the pod's worker while the node shuts down.
    pub(crate) suspension: Option<Suspension>,
    /// A hash that changes with the config maps and secrets of the pod.
    pub(crate) sources: u64,
    /// The node's address.
    pub(crate) host_ip: String,
    /// `None` while it is not known: the pod keeps the addresses in its status.
    pub(crate) ipv6: Option<skep_agent_node::spec::PodIpv6>,
    /// Its requests for devices and exclusive CPUs.
    pub(crate) wants: Arc<Wants>,
    /// Hashes of its containers' definitions, by name.
    pub(crate) hashes: Arc<BTreeMap<String, String>>,
}

impl Desired {
    /// Init containers, then the others, with their roles.
    pub(crate) fn containers(&self) -> impl Iterator<Item = (&Container, Role)> {
        let mains = self.pod.spec.containers.iter();
        let ephemeral = self.pod.spec.ephemeral_containers.iter();
        self.init_containers()
            .chain(mains.map(|container| (container, Role::Main)))
            .chain(ephemeral.map(|container| (container, Role::Ephemeral)))
    }

    /// Init containers with their roles.
    pub(crate) fn init_containers(&self) -> impl DoubleEndedIterator<Item = (&Container, Role)> {
        let inits = self.pod.spec.init_containers.iter();
        inits.map(|container| (container, role_of_init(container)))
    }

    /// The pod's grace period.
    pub(crate) fn grace(&self) -> Duration {
        let stated = self.pod.spec.termination_grace_period_seconds;
        let own = self.ending.unwrap_or(skep_agent_node::clock::seconds(stated));
        self.suspension
            .map_or(own, |suspension| own.min(suspension.grace_max))
    }

    /// The current hash of a container's definition.
    pub(crate) fn hash(&self, container: &str) -> &str {
        self.hashes.get(container).map_or("", String::as_str)
    }
}
