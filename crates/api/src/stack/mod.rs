//! Conventions for stacks, the objects made from Compose files: labels, names, and the scheduling gates that order starts.

mod ending;
mod image_pin;
mod network;
mod obstacle;
mod options;

pub use ending::{ENDED, Ending, has_ended_for_good, is_held_back};
pub use image_pin::{IMAGE_PINS, ImagePin};
pub use network::{
    ALL_PORTS, ALLOW_NETWORKS, BALANCED, ENGINE_SOCKET, EngineNetwork, NETWORK_LABEL, NETWORK_OPTIONS,
    NETWORKS, NetworkOptions, STABLE_ADDRESS, Subnet, owns_network,
};
pub use obstacle::{container_failure, obstacle};
pub use options::{CONTAINER_OPTIONS, ContainerOptions, Device, HealthCheck, Lifetime, Restart};

use crate::hash::{fnv, word};

/// Label: the stack that an object belongs to.
pub const STACK: &str = "skep.io/stack";

/// Label: the Compose service that an object belongs to, as a [`member_name`].
pub const SERVICE: &str = "skep.io/service";

/// Service annotation: its names in the Compose file, in lower case and separated by commas. The cluster's DNS answers
/// Docker's forms of them.
pub const COMPOSE_NAME: &str = "skep.io/compose-name";

/// Service annotation, `true`: its ports at the nodes' addresses are open at their 127.0.0.1 too, as those that Docker publishes.
pub const LOCALHOST: &str = "skep.io/localhost";

/// Claim annotation: the path of an image's `VOLUME` whose data it holds. With the label [`SERVICE`] and without an owner, it is
/// mounted there in each new pod of that service.
pub const MOUNT_PATH: &str = "skep.io/mount-path";

/// Annotation of a StorageClass of Docker's volumes, and of its one claim: the volume has this name in the engine. If it
/// exists already, it is used and never erased.
pub const DOCKER_VOLUME: &str = "skep.io/docker-volume";

/// Pod annotation: the volumes, paths and addresses that keep it on its node, separated by `, `.
pub const STAYS_WITH: &str = "skep.io/stays-with";

/// The volume of such a pod that names its home: an empty claim that marks the node, and that no container mounts.
pub const HOME_VOLUME: &str = "home";

/// Namespace annotation: the project's directory that the stack mounts, as `NODE:PATH`.
pub const DIRECTORY: &str = "skep.io/project-folder";

/// Pod condition: its containers have Docker volumes for their images' `VOLUME`s. The message lists the paths by container, as JSON.
pub const IMAGE_VOLUMES: &str = "skep.io/ImageVolumes";

/// Annotation of a ReplicaSet or StatefulSet, with a template's hash: a pod of that template has run to its end. Also the
/// scheduling gate that keeps its successors from running again.
pub const COMPLETED: &str = "skep.io/completed";

/// Job annotation: it stands for a service that is never restarted, and that may well run for ever.
pub const RUNS_ONCE: &str = "skep.io/runs-once";

/// The longest name of an object; it leaves room for the suffixes of pods and Services.
const NAME_BYTES_MAX: usize = 50;

/// The [`object_name`] of a service, alias, volume, secret or config. One that is too long ends in a hash.
pub fn member_name(name: &str) -> String {
    const LETTERS: usize = 6;
    let name = object_name(name);
    if name.len() <= NAME_BYTES_MAX {
        return name;
    }
    let start = name[..NAME_BYTES_MAX - LETTERS - 1].trim_end_matches('-');
    format!("{start}-{}", word(fnv(&[name.as_bytes()]), LETTERS))
}

/// The name of the claim for an anonymous volume of a service, such as `db-var-lib-mysql-b4x7`.
pub fn anonymous_claim(service: &str, path: &str) -> String {
    let hash = fnv(&[service.as_bytes(), path.as_bytes()]);
    member_name(&format!("{service}{path}-{}", word(hash, 4)))
}

/// The name of the Docker volume for a path of an image's `VOLUME` in one pod.
pub fn image_volume(pod_uid: &str, container: &str, path: &str) -> String {
    let hash = fnv(&[container.as_bytes(), path.as_bytes()]);
    format!("skep-{pod_uid}-{}", word(hash, 8))
}

/// A name of a Compose file in the alphabet of object names: `My_DB` is `my-db`, and `2fa` is `x-2fa`.
pub fn object_name(name: &str) -> String {
    let dashed = name.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let name = dashed.trim_matches('-').to_ascii_lowercase();
    if name.starts_with(|c: char| c.is_ascii_digit()) {
        format!("x-{name}")
    } else {
        name
    }
}

/// The state of another service that a pod waits for before it is scheduled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartCondition {
    /// One of its pods has started.
    Started,
    /// One of its pods is ready.
    Healthy,
    /// Its Job is complete.
    Completed,
}

impl StartCondition {
    /// The scheduling gate that waits for a service of the pod's namespace, such as `healthy.skep.io/db`.
    pub fn gate(self, service: &str) -> String {
        format!("{}.skep.io/{service}", self.as_str())
    }

    /// The condition and the service of a scheduling gate; `None` for other gates.
    pub fn of_gate(gate: &str) -> Option<(Self, &str)> {
        let (word, service) = gate.split_once(".skep.io/")?;
        let mut all = [Self::Started, Self::Healthy, Self::Completed].into_iter();
        Some((all.find(|condition| condition.as_str() == word)?, service))
    }

    /// `started`, `healthy` or `completed`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::Healthy => "healthy",
            Self::Completed => "completed",
        }
    }
}
