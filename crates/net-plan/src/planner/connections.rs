//! Checks single connections: whether one should continue, and why one was refused.

use std::net::{IpAddr, SocketAddr};

use skep_api::{IpFamily, Node, ObjectKey, PolicyType, Service};

use super::{Planner, address_in, backends, gateway_of};
use crate::{
    facts::{Frontend, Pod, frontends, protocol_name},
    policy::{Party, judge},
};

impl Planner {
    /// False for a connection to an endpoint that no longer serves. `protocol` is an IP protocol number.
    pub fn serves(&self, frontend: SocketAddr, endpoint: SocketAddr, protocol: u8) -> bool {
        if let Some(key) = self.facts.service_at(frontend.ip())
            && self.facts.get::<Service>(key).is_some_and(Service::has_all_ports)
        {
            return self.facts.services_with(endpoint.ip()).any(|other| other == key);
        }
        let at = |address| Frontend {
            address,
            protocol,
            port: frontend.port(),
        };
        let wanted = [at(Some(frontend.ip())), at(None)];
        let found = wanted.into_iter().find_map(|wanted| {
            let key = self.facts.services_behind(wanted).next()?;
            let service = self.facts.get::<Service>(key)?;
            let ports = frontends(service);
            let port = ports.into_iter().find(|(frontend, ..)| *frontend == wanted)?.2;
            Some((service, port))
        });
        if let Some((service, port)) = found {
            return backends::takes(&self.facts, service, port, (endpoint.ip(), endpoint.port()));
        }
        let mut pods = self.pods.values();
        let endpoint = SocketAddr::new(self.facts.ipv4_of(endpoint.ip()), endpoint.port());
        let is_ours = self.settings.services.contains(self.facts.ipv4_of(frontend.ip()))
            || self.settings.pods.contains(endpoint.ip());
        !is_ours || pods.any(|pod| pod.is_behind(frontend, endpoint, protocol))
    }

    /// True if the policies of this node's pods allow a connection. `server` is the address after destination NAT.
    pub fn allows(&self, client: SocketAddr, server: SocketAddr, protocol: u8) -> bool {
        if client.ip() == server.ip() {
            return true;
        }
        let from = self.party(client.ip());
        let to = self.party(server.ip());
        let port = (protocol, server.port());
        let refuses = |direction, pod: Option<(&ObjectKey, &Pod)>, peer| {
            pod.filter(|(_, pod)| *pod.node == *self.node)
                .is_some_and(|pod| judge(&self.facts, direction, pod, peer, port).refusal().is_some())
        };
        let is_refused = refuses(PolicyType::Egress, from.pod, to)
            || !self.is_own(client.ip()) && refuses(PolicyType::Ingress, to.pod, from);
        !is_refused
    }

    /// The message for a refused packet that was logged with this prefix; `None` if the policies allow it by now.
    pub fn refused(&self, prefix: &str, from: SocketAddr, to: SocketAddr, protocol: u8) -> Option<String> {
        let (word, interface) = prefix.split_once(' ')?;
        let pod = self.pods.values().find(|pod| *pod.interface == *interface)?;
        let (direction, peer) = match word {
            "in" => (PolicyType::Ingress, from.ip()),
            _ => (PolicyType::Egress, to.ip()),
        };
        let fact = self.facts.pod(&pod.key)?;
        let port = (protocol, to.port());
        let peer = self.party(peer);
        let decision = judge(&self.facts, direction, (&pod.key, fact), peer, port);
        let policies = decision.refusal()?;
        let label = if direction == PolicyType::Ingress {
            "from"
        } else {
            "to"
        };
        let who = match (peer.pod, peer.address) {
            (Some((key, _)), _) => format!("pod {key}"),
            (None, address) => address.as_ref().map_or_default(ToString::to_string),
        };
        let policies: Vec<String> = policies.iter().map(ToString::to_string).collect();
        let port = to.port();
        let protocol = protocol_name(protocol);
        Some(format!(
            "refused a connection {label} {who} at port {port}/{protocol}: not allowed by {}",
            policies.join(", ")
        ))
    }

    fn party(&self, address: IpAddr) -> Party<'_> {
        let pod = self.facts.pod_at(address);
        let ipv4 = self.facts.ipv4_of(address);
        let may_be_node = pod.is_none() && self.settings.pods.contains(ipv4);
        let mut nodes = self.facts.list::<Node>(None).map(|(_, node)| node);
        let node = nodes.find(|node| may_be_node && gateway_of(node) == Some(ipv4));
        Party {
            address: Some(address),
            also: node.and_then(|node| address_in(node, IpFamily::of(address))),
            pod,
            host: None,
        }
    }

    /// True if the address, of either family, is in one of this node's blocks.
    pub fn is_in_own_block(&self, address: IpAddr) -> bool {
        let ipv4 = self.facts.ipv4_of(address);
        let node = self.facts.get::<Node>(&ObjectKey::cluster(&self.node));
        node.is_some_and(|node| node.pod_blocks().any(|block| block.contains(ipv4)))
    }

    /// True for addresses of the node itself: it may always connect to its pods.
    fn is_own(&self, address: IpAddr) -> bool {
        let node = self.facts.get::<Node>(&ObjectKey::cluster(&self.node));
        node.is_some_and(|node| {
            let is_gateway = self.is_in_own_block(address) && self.facts.pod_at(address).is_none();
            let mut addresses = node.status.addresses.iter();
            is_gateway || addresses.any(|own| own.address.parse() == Ok(address))
        })
    }
}
