//! Mutual TLS between workloads: the label and the annotation that configure it, identities, and traffic counters.

mod spiffe_id;

pub use self::spiffe_id::SpiffeId;
use crate::Namespace;
pub use crate::marks::{MTLS as LABEL, MTLS_PERMISSIVE_PORTS as PERMISSIVE_PORTS};

/// The most flows that are counted for a pod.
pub const FLOWS_MAX: usize = 64;

/// How the pods of a namespace with mutual TLS treat other clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Plaintext is accepted.
    Permissive,
    /// Plaintext is refused.
    Strict,
}

impl Mode {
    /// `None` for a namespace without mutual TLS.
    pub fn of(namespace: &Namespace) -> Option<Self> {
        Self::parse(namespace.metadata.labels.get(LABEL)?)
    }

    fn parse(value: &str) -> Option<Self> {
        match value {
            "permissive" => Some(Self::Permissive),
            "strict" => Some(Self::Strict),
            _ => None,
        }
    }
}

/// Parses the value of [`PERMISSIVE_PORTS`].
pub fn parse_ports(list: &str) -> Option<Vec<u16>> {
    let port = |text: &str| text.trim().parse().ok().filter(|port| *port != 0);
    list.split_terminator(',').map(port).collect()
}

/// A misspelt mode would silently leave a namespace in plaintext.
pub(crate) fn label_problem(key: &str, value: &str) -> Option<String> {
    (key == LABEL && value != "disabled" && Mode::parse(value).is_none())
        .then(|| "must be strict, permissive or disabled".to_owned())
}

pub(crate) fn annotation_problem(key: &str, value: &str) -> Option<String> {
    (key == PERMISSIVE_PORTS && parse_ports(value).is_none()).then(|| {
        "must be port numbers from 1 to 65535, separated by commas, such as \"8080,9090\"".to_owned()
    })
}
