//! [`SpiffeId`]: the identity of a workload or a node.

use std::fmt;

use crate::{ObjectKey, Pod, names};

const TRUST_DOMAIN: &str = "spiffe://cluster.local/";

/// The identity in a proxy's certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpiffeId {
    /// The pods of a ServiceAccount.
    Account(ObjectKey),
    /// The processes on a node's own network, such as the Ingress proxy.
    Node(String),
}

impl SpiffeId {
    /// The identity of a pod's ServiceAccount.
    pub fn of(pod: &Pod) -> Self {
        Self::Account(ObjectKey::new(&pod.metadata.namespace, pod.spec.account_name()))
    }

    /// The inverse of `to_string`.
    pub fn parse(uri: &str) -> Option<Self> {
        let segments: Vec<&str> = uri.strip_prefix(TRUST_DOMAIN)?.splitn(4, '/').collect();
        if segments.iter().any(|name| names::dns_subdomain(name).is_some()) {
            return None;
        }
        match segments[..] {
            ["ns", namespace, "sa", name] => Some(Self::Account(ObjectKey::new(namespace, name))),
            ["node", name] => Some(Self::Node(name.to_owned())),
            _ => None,
        }
    }
}

impl fmt::Display for SpiffeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account(key) => write!(f, "{TRUST_DOMAIN}ns/{}/sa/{}", key.namespace, key.name),
            Self::Node(name) => write!(f, "{TRUST_DOMAIN}node/{name}"),
        }
    }
}
