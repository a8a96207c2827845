//! Addresses and ports that only one Service may have at a time, and which Service has them. An address of a pool may be shared,
//! port by port.

mod queries;

use std::{collections::BTreeSet, fmt, net::IpAddr, sync::Arc};

use imbl::OrdSet;
use skep_api::{Exposure, Object, ObjectKey, Protocol, Service};

/// An address or port that only one Service may have at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Claim {
    /// A virtual IP.
    ClusterIp(IpAddr),
    /// A port at the addresses of all nodes.
    NodePort(Protocol, u16),
    /// An address of an `AddressPool`. Several Services have it if they may share it.
    LoadBalancerIp(IpAddr),
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClusterIp(address) => write!(f, "the cluster IP {address}"),
            Self::LoadBalancerIp(address) => write!(f, "the load balancer's address {address}"),
            Self::NodePort(protocol, port) => {
                let protocol = match protocol {
                    Protocol::Tcp => "TCP",
                    Protocol::Udp => "UDP",
                    Protocol::Sctp => "SCTP",
                };
                write!(f, "port {port} ({protocol}) of the nodes")
            }
        }
    }
}

/// Who has what. Derived from the objects.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Claims(OrdSet<(Claim, Arc<ObjectKey>)>);

impl Claims {
    /// Follows an object from one version to the next; `None` where it was not there or is no more.
    pub(crate) fn follow(&mut self, key: &Arc<ObjectKey>, before: Option<&Object>, after: Option<&Object>) {
        let old = claims_of(before);
        let new = claims_of(after);
        for claim in old.difference(&new) {
            self.0.remove(&(*claim, key.clone()));
        }
        for claim in new.difference(&old) {
            self.0.insert((*claim, key.clone()));
        }
    }

    fn starting_at(&self, first: Claim) -> impl Iterator<Item = (Claim, &ObjectKey)> {
        let rows = self.0.range((first, Arc::default())..);
        rows.map(|(claim, key)| (*claim, &**key))
    }
}

fn claims_of(object: Option<&Object>) -> BTreeSet<Claim> {
    let Some(Object::Service(service)) = object else {
        return BTreeSet::new();
    };
    let spec = &service.spec;
    let ips = [&spec.cluster_ip].into_iter().chain(&spec.cluster_ips);
    let ips = ips.filter_map(|ip| ip.parse().ok()).map(Claim::ClusterIp);
    let ports = spec.ports.iter().map(|port| (port.protocol, port.node_port));
    let ports = ports.chain([(Protocol::Tcp, spec.health_check_node_port)]);
    let ports = ports.filter_map(|(protocol, port)| node_port(protocol, port));
    ips.chain(ports).chain(outside(service)).collect()
}

/// The addresses or node ports that the Service holds as a load balancer.
fn outside(service: &Service) -> Vec<Claim> {
    match service.exposure() {
        None => Vec::new(),
        Some(Exposure::Pool) => {
            let addresses = service.status.load_balancer.ingress.iter();
            let addresses = addresses.filter_map(|ingress| ingress.ip.parse().ok());
            addresses.map(Claim::LoadBalancerIp).collect()
        }
        Some(Exposure::Nodes) => {
            let ports = service.spec.ports.iter();
            ports
                .filter_map(|port| node_port(port.protocol, port.port))
                .collect()
        }
    }
}

fn node_port(protocol: Protocol, port: i32) -> Option<Claim> {
    let port = u16::try_from(port).ok().filter(|port| *port != 0)?;
    Some(Claim::NodePort(protocol, port))
}
