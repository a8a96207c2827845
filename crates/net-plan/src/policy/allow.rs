//! Allow rules: the connections that a policy permits.

use skep_api::Cidr;

use super::Selection;

/// An allow rule: permits connections with a peer, to these ports of the server.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Allow {
    /// The field of the policy, such as `spec.ingress[0].from[1]`.
    pub(crate) field: String,
    /// The indexes of the rule, the peer and the port within the policy.
    pub(crate) at: [usize; 3],
    pub(crate) peer: Peer,
    pub(crate) ports: Ports,
}

/// The other end of the connections.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Peer {
    Anyone,
    Pods(Selection),
    /// A CIDR block with exceptions.
    Addresses(Cidr, Vec<Cidr>),
    /// Hosts by name, as the pods of a namespace have resolved them.
    Hosts {
        namespace: String,
        names: Vec<String>,
    },
}

/// Ports of an IP protocol number.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Ports {
    /// Of every protocol.
    Any,
    Of(u8),
    /// From the first to the last, inclusive.
    Range(u8, u16, u16),
    /// A named port of the server's pod.
    Named(u8, String),
}
