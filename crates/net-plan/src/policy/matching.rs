//! Matches rules against the ends of a connection.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::{Cidr, EgressPolicy, Namespace, NetworkPolicy, ObjectKey, StringMap};

use super::{Allow, ClusterPolicy, Peer, Ports, Selection, selection::Namespaces};
use crate::facts::{Facts, Pod, names_match};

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

impl Selection {
    /// True if a pod of this namespace with these labels is selected.
    pub(crate) fn has(&self, facts: &Facts, namespace: &str, labels: &StringMap) -> bool {
        let is_there = match &self.namespaces {
            Namespaces::One(name) => name == namespace,
            Namespaces::Labelled(selector) if selector.is_empty() => true,
            Namespaces::Labelled(selector) => facts
                .get::<Namespace>(&ObjectKey::cluster(namespace))
                .is_some_and(|namespace| selector.matches(&namespace.metadata.labels)),
        };
        is_there && self.pods.matches(labels)
    }
}

/// The keys of all pod labels that policies go by: pods that agree in these are treated alike.
pub fn label_keys(facts: &Facts) -> BTreeSet<String> {
    let network = facts.list::<NetworkPolicy>(None).flat_map(|(_, policy)| {
        let spec = &policy.spec;
        let clients = spec.ingress.iter().flat_map(|rule| &rule.from);
        let servers = spec.egress.iter().flat_map(|rule| &rule.to);
        let peers = clients
            .chain(servers)
            .filter_map(|peer| peer.pod_selector.as_ref());
        peers.chain([&spec.pod_selector])
    });
    let egress = facts.list::<EgressPolicy>(None);
    let egress = egress.map(|(_, policy)| &policy.spec.pod_selector);
    let cluster = facts
        .cluster_policies()
        .iter()
        .flat_map(ClusterPolicy::selections)
        .map(|selection| &selection.pods);
    let keys = network.chain(egress).chain(cluster).flat_map(|selector| {
        let expressions = selector
            .match_expressions
            .iter()
            .map(|requirement| &requirement.key);
        selector.match_labels.keys().chain(expressions)
    });
    keys.cloned().collect()
}
