//! Compiles policies into allow rules.

use skep_api::{
    Cidr, EgressPolicy, IntOrString, NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort, PolicyType,
};

use super::{Allow, Peer, Ports, Selection, selection::Namespaces};
use crate::facts::number;

/// The allow rules of a network policy for this direction.
pub(super) fn network(policy: &NetworkPolicy, direction: PolicyType) -> Vec<Allow> {
    let spec = &policy.spec;
    let namespace = &policy.metadata.namespace;
    let of = |peers: &[NetworkPolicyPeer]| peers.iter().map(|entry| peer(entry, namespace)).collect();
    let mut allows = Vec::new();
    match direction {
        PolicyType::Ingress => {
            for (index, rule) in spec.ingress.iter().enumerate() {
                let rule = Rule {
                    path: "spec.ingress",
                    index,
                    peers: of(&rule.from),
                    list: "from",
                    ports: &rule.ports,
                };
                rule.compile(&mut allows);
            }
        }
        PolicyType::Egress => {
            for (index, rule) in spec.egress.iter().enumerate() {
                let rule = Rule {
                    path: "spec.egress",
                    index,
                    peers: of(&rule.to),
                    list: "to",
                    ports: &rule.ports,
                };
                rule.compile(&mut allows);
            }
        }
    }
    allows
}

/// The allow rules of an egress policy.
pub(super) fn egress(policy: &EgressPolicy) -> Vec<Allow> {
    let mut allows = Vec::new();
    for (index, rule) in policy.spec.egress.iter().enumerate() {
        let names = rule.names.iter().map(|name| {
            Some(Peer::Hosts {
                namespace: policy.metadata.namespace.clone(),
                names: vec![name.clone()],
            })
        });
        let rule = Rule {
            path: "spec.egress",
            index,
            peers: names.collect(),
            list: "names",
            ports: &rule.ports,
        };
        rule.compile(&mut allows);
    }
    allows
}

/// A rule of a policy. An empty or invalid peer is `None` and matches nothing.
struct Rule<'a> {
    path: &'static str,
    index: usize,
    peers: Vec<Option<Peer>>,
    /// The field with the peers.
    list: &'static str,
    ports: &'a [NetworkPolicyPort],
}

impl Rule<'_> {
    /// Every peer at every port.
    fn compile(self, allows: &mut Vec<Allow>) {
        let rule = format!("{}[{}]", self.path, self.index);
        let of_ports = |peer: usize, known: &Peer, field: Option<String>, allows: &mut Vec<Allow>| {
            if self.ports.is_empty() {
                let field = field.clone().unwrap_or_else(|| rule.clone());
                allows.push(Allow {
                    field,
                    at: [self.index, peer, 0],
                    peer: known.clone(),
                    ports: Ports::Any,
                });
            }
            for (port, entry) in self.ports.iter().enumerate() {
                let Some(ports) = ports(entry) else { continue };
                let field = field.clone().unwrap_or_else(|| format!("{rule}.ports[{port}]"));
                allows.push(Allow {
                    field,
                    at: [self.index, peer, port],
                    peer: known.clone(),
                    ports,
                });
            }
        };
        if self.peers.is_empty() {
            of_ports(0, &Peer::Anyone, None, allows);
        }
        for (index, peer) in self.peers.iter().enumerate() {
            if let Some(peer) = peer {
                of_ports(
                    index,
                    peer,
                    Some(format!("{rule}.{}[{index}]", self.list)),
                    allows,
                );
            }
        }
    }
}

fn peer(peer: &NetworkPolicyPeer, namespace: &str) -> Option<Peer> {
    if let Some(block) = &peer.ip_block {
        let except: Option<_> = block
            .except
            .iter()
            .map(|text| Cidr::parse_lenient(text))
            .collect();
        return Some(Peer::Addresses(Cidr::parse_lenient(&block.cidr)?, except?));
    }
    let namespaces = match &peer.namespace_selector {
        Some(selector) => Namespaces::Labelled(selector.clone()),
        None => Namespaces::One(namespace.to_owned()),
    };
    let has_selector = peer.namespace_selector.is_some() || peer.pod_selector.is_some();
    has_selector.then(|| {
        Peer::Pods(Selection {
            namespaces,
            pods: peer.pod_selector.clone().unwrap_or_default(),
        })
    })
}

fn ports(port: &NetworkPolicyPort) -> Option<Ports> {
    let protocol = number(port.protocol.unwrap_or_default());
    Some(match &port.port {
        None => Ports::Of(protocol),
        Some(IntOrString::String(name)) => Ports::Named(protocol, name.clone()),
        Some(IntOrString::Int(first)) => {
            let last = port.end_port.unwrap_or(*first);
            Ports::Range(protocol, (*first).try_into().ok()?, last.try_into().ok()?)
        }
    })
}
