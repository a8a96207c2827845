//! Ports that both a Service and a program of the machine want. Rules redirect packets before a socket sees them, so the program
//! itself would notice nothing.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use skep_api::{Node, ObjectKey, Service, ServicePort};

use super::{Planner, gateway_of};
use crate::facts::{Frontend, FrontendKind, frontends};

/// IP protocol numbers with ports.
pub type Ports = BTreeSet<(u8, u16)>;

/// A port of a Service on which a program of the machine listens.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PortConflict {
    /// The Service.
    pub service: ObjectKey,
    /// The port, at all addresses of the node or at one.
    pub frontend: Frontend,
    /// True if the Service gets the connections, false if the program keeps them.
    pub is_taken: bool,
}

impl Planner {
    /// The ports that Services want at addresses of this node.
    pub fn wanted_ports(&self) -> Ports {
        self.own_frontends()
            .map(|frontend| (frontend.protocol, frontend.port))
            .collect()
    }

    /// The Services that are to answer at 127.0.0.1 too: each protocol, with the cluster IP and the port.
    pub fn at_localhost(&self) -> BTreeSet<(u8, SocketAddr)> {
        let target = |frontend: Frontend| {
            let key = self.facts.services_behind(frontend).next()?;
            let service = self
                .facts
                .get::<Service>(key)
                .filter(|service| service.wants_localhost())?;
            frontends(service)
                .into_iter()
                .find(|(one, kind, _)| *one == frontend && *kind == FrontendKind::LoadBalancer)?;
            let address = SocketAddr::new(service.spec.cluster_ip.parse().ok()?, frontend.port);
            Some((frontend.protocol, address))
        };
        self.facts.frontends_at(None).filter_map(target).collect()
    }

    /// Sets the ports on which programs of the machine listen, other than on loopback.
    pub fn set_listeners(&mut self, listeners: Ports) {
        let changed: Vec<_> = self.listeners.symmetric_difference(&listeners).copied().collect();
        for (protocol, port) in changed {
            let frontend = Frontend {
                address: None,
                protocol,
                port,
            };
            let owner = self.facts.services_behind(frontend).next().cloned();
            if let Some(owner) = owner {
                self.touch(&owner);
            }
        }
        self.listeners = listeners;
    }

    /// The conflicts between Services and the machine's listeners.
    pub fn port_conflicts(&self) -> BTreeSet<PortConflict> {
        let is_listening = |frontend: &Frontend| self.listeners.contains(&(frontend.protocol, frontend.port));
        let conflict = |frontend: Frontend| {
            let key = self.facts.services_behind(frontend).next()?;
            let service = self.facts.get::<Service>(key)?;
            let mut wanted = frontends(service)
                .into_iter()
                .filter(|(one, ..)| *one == frontend);
            Some(PortConflict {
                service: key.clone(),
                frontend,
                is_taken: wanted.any(|(_, kind, port)| !yields(service, frontend, kind, port)),
            })
        };
        self.own_frontends()
            .filter(is_listening)
            .filter_map(conflict)
            .collect()
    }

    /// The node's address in the pod network. The sockets there are skep's own, such as those of Gateways, and no conflict.
    pub fn own_address(&self) -> Option<IpAddr> {
        gateway_of(self.facts.get::<Node>(&ObjectKey::cluster(&self.node))?)
    }

    fn own_frontends(&self) -> impl Iterator<Item = Frontend> {
        let node = self.facts.get::<Node>(&ObjectKey::cluster(&self.node));
        let addresses = node.into_iter().flat_map(|node| &node.status.addresses);
        let addresses = addresses.filter_map(|one| one.address.parse().ok()).map(Some);
        addresses
            .chain([None])
            .flat_map(|address| self.facts.frontends_at(address))
    }
}

/// True if a program of the machine keeps the port. Node ports and external IPs are taken, as in Kubernetes.
pub(super) fn yields(service: &Service, frontend: Frontend, kind: FrontendKind, port: &ServicePort) -> bool {
    frontend.address.is_none()
        && kind == FrontendKind::LoadBalancer
        && !service.overriding_ports().contains(&port.label())
}
