//! Conventions for stacks, the objects made from Compose files: labels, names, and the scheduling gates that order starts.

mod ending;
mod image_pin;
mod label_reader;
mod network;
mod obstacle;
mod options;

pub use ending::{ENDED, Ending, has_ended_for_good, is_held_back};
pub use image_pin::{IMAGE_PINS, ImagePin};
pub use label_reader::LabelReader;
pub use network::{
    ALL_PORTS, ALLOW_NETWORKS, BALANCED, ENGINE_SOCKET, EngineNetwork, NETWORK_LABEL, NETWORK_OPTIONS,
    NETWORKS, NetworkOptions, STABLE_ADDRESS, Subnet, owns_network,
};
pub use obstacle::{container_failure, obstacle, unready_since};
pub use options::{CONTAINER_OPTIONS, ContainerOptions, Device, HealthCheck, Lifetime, Restart};

pub use crate::marks::{
    COMPLETED, COMPOSE_NAME, DOCKER_VOLUME, IMAGE_VOLUMES, LOCALHOST, MOUNT_PATH,
    PROJECT_FOLDER as DIRECTORY, RUNS_ONCE, SERVICE, STACK, STAYS_WITH,
};
use crate::{
    ObjectMeta, PodSpec,
    hash::{fnv, word},
};

/// The volume of such a pod that names its home: an empty claim that marks the node, and that no container mounts.
pub const HOME_VOLUME: &str = "home";

/// The longest name of an object; it leaves room for the suffixes of pods and Services.
const NAME_BYTES_MAX: usize = 50;

/// True if the volume of this name in a pod or template is a stack's home: an empty claim that only keeps it on the node of its paths.
pub fn is_home_volume(meta: &ObjectMeta, spec: &PodSpec, volume: &str) -> bool {
    let mut mounts = spec
        .all_containers()
        .flat_map(|container| &container.volume_mounts);
    volume == HOME_VOLUME
        && meta.annotations.contains_key(STAYS_WITH)
        && mounts.all(|mount| mount.name != HOME_VOLUME)
}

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
