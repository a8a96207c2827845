//! Conventions for stacks, the objects made from Compose files: labels, names, and the scheduling gates that order starts.

/// Label: the stack that an object belongs to.
pub const STACK: &str = "skep.io/stack";

/// Label: the Compose service that an object belongs to, as an [`object_name`].
pub const SERVICE: &str = "skep.io/service";

/// Service annotation: its names in the Compose file, in lower case and separated by commas. The cluster's DNS answers
/// Docker's forms of them.
pub const COMPOSE_NAME: &str = "skep.io/compose-name";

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
