//! Addresses and ports that only one Service may have at a time, and which Service has them. An address of a pool may be shared,
//! port by port.

use std::{collections::BTreeSet, fmt, net::IpAddr, sync::Arc};

use imbl::OrdSet;
use skep_api::{ADDRESS_SHARING_SINCE, Exposure, Object, ObjectKey, Protocol, Service};

use crate::{Refusal, State};

/// The format of the state that brought Services, and with them this rule.
const SINCE: u32 = 3;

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

impl State {
    /// The Service that has this address or port; the first of those that share it.
    pub fn holder(&self, claim: Claim) -> Option<&ObjectKey> {
        self.holders(claim).next()
    }

    /// The Services that have this address of a pool.
    pub fn services_at(&self, address: IpAddr) -> impl Iterator<Item = &Service> {
        self.holders(Claim::LoadBalancerIp(address))
            .filter_map(|key| self.get(key))
    }

    /// How many addresses of load balancers there are from the first to the last address.
    pub fn load_balancer_ips(&self, first: IpAddr, last: IpAddr) -> usize {
        let rows = self.indexes.claims.starting_at(Claim::LoadBalancerIp(first));
        let claims = rows.map(|(claim, _)| claim);
        let claims = claims.take_while(|claim| *claim <= Claim::LoadBalancerIp(last));
        claims.collect::<BTreeSet<_>>().len()
    }

    /// Refuses what another Service has already.
    pub(crate) fn check_claims(&self, object: &Object, before: Option<&Object>) -> Result<(), Refusal> {
        let Object::Service(service) = object else {
            return Ok(());
        };
        if self.format() < SINCE {
            return Ok(());
        }
        let key = object.key();
        let old = claims_of(before);
        for claim in claims_of(Some(object)) {
            let is_new = !old.contains(&claim);
            let mut others = self.holders(claim).filter(|holder| **holder != key);
            let taken =
                others.find_map(|holder| Some((holder, self.contested(claim, is_new, service, holder)?)));
            if let Some((holder, claim)) = taken {
                return Err(Refusal::Taken {
                    kind: object.kind(),
                    claim,
                    holder: holder.to_string(),
                    key: key.clone(),
                });
            }
        }
        Ok(())
    }

    /// The part of a claim that the Service cannot have beside another holder.
    ///
    /// Services that share an address change their key or policy one after the other, so only a common port is refused then.
    fn contested(&self, claim: Claim, is_new: bool, service: &Service, holder: &ObjectKey) -> Option<String> {
        if !matches!(claim, Claim::LoadBalancerIp(_)) || self.format() < ADDRESS_SHARING_SINCE {
            return is_new.then(|| claim.to_string());
        }
        let holder = self.get::<Service>(holder)?;
        if is_new {
            return service.sharing_conflict(holder).map(|_| claim.to_string());
        }
        let port = service.common_port(holder)?;
        Some(format!("port {} of {claim}", port.label()))
    }

    fn holders(&self, claim: Claim) -> impl Iterator<Item = &ObjectKey> {
        let rows = self.indexes.claims.starting_at(claim);
        rows.take_while(move |(found, _)| *found == claim)
            .map(|(_, key)| key)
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

/// What it has as a load balancer.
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
