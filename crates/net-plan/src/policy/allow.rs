//! Allow rules: the connections that a policy permits.

use std::net::IpAddr;

use skep_api::{Cidr, ObjectKey};

use super::Selection;
use crate::facts::{Facts, Pod, names_match};

/// An allow rule: permits connections with a peer, to these ports of the server.
#[derive(Clone, Debug)]
pub(crate) struct Allow {
    /// The field of the policy, such as `spec.ingress[0].from[1]`.
    pub(crate) field: String,
    /// The indexes of the rule, the peer and the port within the policy.
    pub(crate) at: [usize; 3],
    pub(crate) peer: Peer,
    pub(crate) ports: Ports,
}

/// The other end of the connections.
#[derive(Clone, Debug)]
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
#[derive(Clone, Debug)]
pub(crate) enum Ports {
    /// Of every protocol.
    Any,
    Of(u8),
    /// From the first to the last, inclusive.
    Range(u8, u16, u16),
    /// A named port of the server's pod.
    Named(u8, String),
}

/// An end of a connection, as far as it is known.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Party<'a> {
    pub(crate) address: Option<IpAddr>,
    /// Another address of it: nodes have one of their own, and one with which they connect to pods.
    pub(crate) also: Option<IpAddr>,
    pub(crate) pod: Option<(&'a ObjectKey, &'a Pod)>,
    pub(crate) host: Option<&'a str>,
}

impl Allow {
    /// True if it permits a connection to this port of `server`.
    pub(crate) fn admits(&self, facts: &Facts, peer: Party<'_>, server: Party<'_>, port: (u8, u16)) -> bool {
        self.peer.is(facts, peer) && self.ports.have(server, port)
    }
}

impl Allow {
    /// True where it lets connections through at some port.
    pub(crate) fn admits_some(&self, facts: &Facts, peer: Party<'_>, server: Party<'_>) -> bool {
        let has_port = match &self.ports {
            Ports::Named(protocol, name) => {
                let pod = server.pod;
                pod.is_some_and(|(_, pod)| pod.ports_named(name, *protocol).next().is_some())
            }
            _ => true,
        };
        has_port && self.peer.is(facts, peer)
    }
}

impl Peer {
    fn is(&self, facts: &Facts, party: Party<'_>) -> bool {
        match self {
            Self::Anyone => true,
            Self::Pods(selection) => party.pod.is_some_and(|(key, pod)| {
                pod.address.is_some() && selection.has(facts, &key.namespace, &pod.labels)
            }),
            Self::Addresses(block, except) => {
                let mut addresses = party.address.into_iter().chain(party.also);
                addresses.any(|address| is_within(address, *block, except))
            }
            Self::Hosts { namespace, names } => {
                party.host.is_some_and(|host| names_match(names, host))
                    || party
                        .address
                        .is_some_and(|address| facts.has_learned(namespace, names, address))
            }
        }
    }
}

/// True for addresses of a block that are in none of the others.
pub(crate) fn is_within(address: IpAddr, block: Cidr, except: &[Cidr]) -> bool {
    block.contains(address) && !except.iter().any(|except| except.contains(address))
}

impl Ports {
    fn have(&self, server: Party<'_>, (protocol, port): (u8, u16)) -> bool {
        match self {
            Self::Any => true,
            Self::Of(wanted) => *wanted == protocol,
            Self::Range(wanted, first, last) => *wanted == protocol && (*first..=*last).contains(&port),
            Self::Named(wanted, name) => server.pod.is_some_and(|(_, pod)| {
                let mut ports = pod.ports_named(name, protocol);
                *wanted == protocol && ports.any(|named| named == port)
            }),
        }
    }
}
