//! Frontends: the addresses and ports of services, and which service owns each.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use skep_api::{
    Exposure, IpMode, LoadBalancerIngress, ObjectKey, Protocol, Resource, Service, ServicePort, ServiceType,
    reserved_port,
};

/// The label of services that another program serves.
pub const PROXY_NAME: &str = "service.kubernetes.io/service-proxy-name";

/// The label of services that have a cluster IP and are not served at it.
const HEADLESS: &str = "service.kubernetes.io/headless";

/// The most frontends of a service at external IPs: they are the product of two lists.
const EXTERNAL_FRONTENDS_MAX: usize = 65_536;

/// An address, protocol and port of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Frontend {
    /// `None` for all addresses of the node.
    pub address: Option<IpAddr>,
    /// The IP protocol number.
    pub protocol: u8,
    /// The port.
    pub port: u16,
}

/// The kind of a frontend. If two services claim the same one, the first kind in this order owns it, then the first name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FrontendKind {
    /// A cluster IP.
    Cluster,
    /// An address of a load balancer.
    LoadBalancer,
    /// An external IP.
    External,
    /// A node port.
    Node,
}

/// The frontends that services claim.
#[derive(Clone, Debug, Default)]
pub(super) struct Frontends {
    wanted: BTreeSet<(Frontend, FrontendKind, Arc<ObjectKey>)>,
    /// The smallest key, for range queries.
    nobody: Arc<ObjectKey>,
}

impl Frontends {
    /// Replaces the claims of a service.
    pub(super) fn set(&mut self, old: Option<&Service>, new: Option<&Service>) {
        for entry in wanted(old) {
            self.wanted.remove(&entry);
        }
        self.wanted.extend(wanted(new));
    }

    pub(super) fn services(&self, frontend: Frontend) -> impl Iterator<Item = &ObjectKey> {
        self.from(frontend)
            .take_while(move |(other, ..)| *other == frontend)
            .map(|(.., key)| &**key)
    }

    pub(super) fn service_at(&self, cluster_ip: IpAddr) -> Option<&ObjectKey> {
        self.at(cluster_ip)
            .find(|(_, kind, _)| *kind == FrontendKind::Cluster)
            .map(|(.., key)| &**key)
    }

    /// The service to which an address is allocated; external IPs are not allocated.
    pub(super) fn owner_of(&self, address: IpAddr) -> Option<&ObjectKey> {
        self.at(address)
            .find(|(_, kind, _)| matches!(kind, FrontendKind::Cluster | FrontendKind::LoadBalancer))
            .map(|(.., key)| &**key)
    }

    /// The services that share the address of a frontend; for a frontend without address, those that claim the same port.
    pub(super) fn beside(&self, frontend: Frontend) -> Box<dyn Iterator<Item = &ObjectKey> + '_> {
        match frontend.address {
            Some(address) => Box::new(self.at(address).map(|(.., key)| &**key)),
            None => Box::new(self.services(frontend)),
        }
    }

    /// The frontends with this address, once for each service that claims them.
    pub(super) fn with(
        &self,
        address: Option<IpAddr>,
    ) -> impl Iterator<Item = &(Frontend, FrontendKind, Arc<ObjectKey>)> {
        let first = Frontend {
            address,
            protocol: 0,
            port: 0,
        };
        self.from(first)
            .take_while(move |(frontend, ..)| frontend.address == address)
    }

    fn at(&self, address: IpAddr) -> impl Iterator<Item = &(Frontend, FrontendKind, Arc<ObjectKey>)> {
        self.with(Some(address))
    }

    fn from(&self, frontend: Frontend) -> impl Iterator<Item = &(Frontend, FrontendKind, Arc<ObjectKey>)> {
        self.wanted
            .range((frontend, FrontendKind::Cluster, self.nobody.clone())..)
    }
}

fn wanted(service: Option<&Service>) -> Vec<(Frontend, FrontendKind, Arc<ObjectKey>)> {
    let Some(service) = service else {
        return Vec::new();
    };
    let key = Arc::new(service.key());
    let frontends = frontends(service).into_iter();
    frontends
        .map(|(frontend, kind, _)| (frontend, kind, key.clone()))
        .collect()
}

/// The frontends of a service, for each of its ports.
pub(crate) fn frontends(service: &Service) -> Vec<(Frontend, FrontendKind, &ServicePort)> {
    let labels = &service.metadata.labels;
    let elsewhere = labels.contains_key(PROXY_NAME) || labels.contains_key(HEADLESS);
    if elsewhere || service.is_headless() || service.spec.r#type == ServiceType::ExternalName {
        return Vec::new();
    }
    let addresses: Vec<(FrontendKind, IpAddr)> = addresses(service).collect();
    let is_of_pool = service.exposure() == Some(Exposure::Pool);
    let mut found = Vec::new();
    for port in &service.spec.ports {
        let protocol = number(port.protocol);
        let mut add = |kind, address, number: i32| {
            let Some(port_number) = u16::try_from(number).ok().filter(|number| *number != 0) else {
                return;
            };
            // Any other address may be that of a server or a node.
            let is_allocated =
                kind == FrontendKind::Cluster || kind == FrontendKind::LoadBalancer && is_of_pool;
            if !is_allocated && reserved_port(port.protocol, number).is_some() {
                return;
            }
            let frontend = Frontend {
                address,
                protocol,
                port: port_number,
            };
            found.push((frontend, kind, port));
        };
        for (kind, address) in &addresses {
            add(*kind, Some(*address), port.port);
        }
        if service.exposure() == Some(Exposure::Nodes) {
            add(FrontendKind::LoadBalancer, None, port.port);
        }
        if matches!(
            service.spec.r#type,
            ServiceType::NodePort | ServiceType::LoadBalancer
        ) {
            add(FrontendKind::Node, None, port.node_port);
        }
    }
    found
}

fn addresses(service: &Service) -> impl Iterator<Item = (FrontendKind, IpAddr)> {
    let spec = &service.spec;
    let first = spec.cluster_ips.is_empty().then_some(&spec.cluster_ip);
    let cluster = spec.cluster_ips.iter().chain(first);
    let balancers = service.status.load_balancer.ingress.iter();
    // Node addresses are served as node ports, as a node may have further addresses.
    let has_addresses =
        spec.r#type == ServiceType::LoadBalancer && service.exposure() != Some(Exposure::Nodes);
    let balancers = balancers.filter(move |_| has_addresses);
    let of = |kind| move |text: &String| Some((kind, text.parse().ok()?));
    cluster
        .filter_map(of(FrontendKind::Cluster))
        .chain(
            balancers
                .filter_map(virtual_ip)
                .map(|ip| (FrontendKind::LoadBalancer, ip)),
        )
        .chain(
            spec.external_ips
                .iter()
                .take(EXTERNAL_FRONTENDS_MAX / spec.ports.len().max(1))
                .filter_map(of(FrontendKind::External)),
        )
}

/// The address, if packets arrive at nodes with it as their destination.
fn virtual_ip(ingress: &LoadBalancerIngress) -> Option<IpAddr> {
    let reaches_nodes = ingress.ip_mode.unwrap_or_default() == IpMode::VIP;
    ingress.ip.parse().ok().filter(|_| reaches_nodes)
}

/// The IP protocol number.
pub const fn number(protocol: Protocol) -> u8 {
    match protocol {
        Protocol::Tcp => 6,
        Protocol::Udp => 17,
        Protocol::Sctp => 132,
    }
}

/// The name of an IP protocol number.
pub fn protocol_name(number: u8) -> String {
    match number {
        6 => "TCP".to_owned(),
        17 => "UDP".to_owned(),
        132 => "SCTP".to_owned(),
        other => format!("protocol {other}"),
    }
}
