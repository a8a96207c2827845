//! Chooses between plain text and the node's WireGuard devices, for each other node.
//!
//! A route moves to the wanted transport only when the receiver is known to accept it, so no packet is lost in a transition.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use skep_api::{
    Cidr, IpFamily, Namespace, Node,
    tunnels::{Encryption, Generation, Listener, Tunnels, WireguardKey, is_awaited, public_address},
};

use super::{Planner, peers};
use crate::links::{Peer, Slot, Transport, WireguardPeer};

/// The observed state of the node's tunnels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observed {
    /// The node's WireGuard devices.
    pub devices: BTreeMap<Generation, Device>,
    /// The nodes that the present routes do not reach, such as those behind NAT. Nothing is lost by moving their routes.
    pub silent: BTreeSet<String>,
}

/// A WireGuard device of the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// The device's slot, which determines its name and port.
    pub slot: Slot,
    /// Its public key.
    pub key: WireguardKey,
    /// The peers that have completed a handshake, and so know that key.
    pub connected: BTreeSet<WireguardKey>,
}

/// Another node whose route has yet to move to the wanted transport.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Its name.
    pub node: String,
    /// True if both nodes have the wanted keys, and only the handshake is missing.
    pub lacks_handshake: bool,
}

impl Device {
    /// The settings that other nodes need to know.
    pub fn listener(&self) -> Listener {
        Listener {
            key: self.key,
            port: self.slot.port(),
        }
    }
}

impl Planner {
    /// The cluster's setting for WireGuard.
    pub fn encryption(&self) -> Encryption {
        Encryption::of(self.facts.get::<Namespace>(&Encryption::key()))
    }

    /// True if a node or [`Planner::encryption`] may have changed since the last plan.
    pub fn has_new_nodes(&self) -> bool {
        self.has_new_nodes
    }

    /// The other nodes that have a key of this generation.
    pub fn wireguard_peers(&self, generation: &Generation) -> Vec<WireguardPeer> {
        let peer = |(node, plain): (&Node, Peer)| {
            let Listener { key, port } = *Tunnels::of(node)?.wireguard.get(generation)?;
            let endpoint = SocketAddr::new(public_address(node).unwrap_or(plain.node), port);
            let ipv6 = node
                .pod_blocks()
                .filter_map(|block| Some(self.ipv6()?.block(block)));
            let pods = node.pod_blocks().chain(ipv6).collect();
            Some(WireguardPeer { key, endpoint, pods })
        };
        self.plain_peers().filter_map(peer).collect()
    }

    /// Takes in the state of the node's tunnels.
    pub fn observe(&mut self, observed: Observed) {
        self.has_new_nodes |= self.observed != observed;
        self.observed = observed;
    }

    /// The nodes that this one still has to reach by the wanted transport.
    pub fn pending(&self) -> Vec<Pending> {
        let encryption = self.encryption();
        if encryption.is_settled() {
            return Vec::new();
        }
        let pending = |(node, plain): (&Node, Peer)| {
            let transports = self.transports(&encryption, node, plain.transport);
            (is_awaited(node) && transports.chosen() != transports.wanted).then(|| Pending {
                node: node.metadata.name.clone(),
                lacks_handshake: matches!(transports.wanted, Some(Transport::Wireguard(_))),
            })
        };
        self.plain_peers().filter_map(pending).collect()
    }

    /// The routes to other nodes. While encryption is enforced, a node without a key has none.
    pub(super) fn routes(&self) -> Vec<Peer> {
        let encryption = self.encryption();
        let mut routes = Vec::new();
        let mut ipv6 = Vec::new();
        for (node, plain) in self.plain_peers() {
            let Some(transport) = self.transports(&encryption, node, plain.transport).chosen() else {
                continue;
            };
            let first = Peer { transport, ..plain };
            for pods in [first.pods].into_iter().chain(node.additional_blocks()) {
                routes.push(Peer { pods, ..first });
                ipv6.extend(self.ipv6_route(&first, pods));
            }
        }
        routes.extend(ipv6);
        routes
    }

    /// The route to the counterpart of a node's block. `first` leads to its pod CIDR, which identifies its VXLAN device.
    fn ipv6_route(&self, first: &Peer, block: Cidr) -> Option<Peer> {
        let pods = self.ipv6()?.block(block);
        let transport = match first.transport {
            Transport::Wireguard(_) => first.transport,
            _ => peers::plain_transport(&self.settings, IpFamily::IPv6, first.node, first.pods)?,
        };
        Some(Peer {
            pods,
            transport,
            ..*first
        })
    }

    fn plain_peers(&self) -> impl Iterator<Item = (&Node, Peer)> {
        peers::all(&self.facts, &self.node, &self.settings).into_iter()
    }

    fn transports(&self, encryption: &Encryption, node: &Node, plain: Transport) -> Transports {
        let report = Tunnels::of(node).unwrap_or_default();
        let ends = |generation| {
            self.observed
                .devices
                .get(generation)
                .zip(report.wireguard.get(generation))
        };
        let transport = |generation: Option<_>| match generation {
            None => Some(plain),
            Some(generation) => ends(generation).map(|(own, _)| Transport::Wireguard(own.slot)),
        };
        let is_ready = match &encryption.wanted {
            None => !report.enforced,
            Some(wanted) => {
                ends(wanted).is_some_and(|(own, other)| own.connected.contains(&other.key))
                    || self.observed.silent.contains(&node.metadata.name)
            }
        };
        Transports {
            wanted: transport(encryption.wanted.as_ref()),
            settled: transport(encryption.settled.as_ref()),
            is_ready,
        }
    }
}

/// The transports to one node; `None` where either side lacks the key.
struct Transports {
    wanted: Option<Transport>,
    settled: Option<Transport>,
    /// True if the route may move to the wanted transport.
    is_ready: bool,
}

impl Transports {
    fn chosen(&self) -> Option<Transport> {
        if self.is_ready {
            self.wanted.or(self.settled)
        } else {
            self.settled.or(self.wanted)
        }
    }
}
