//! Services and EndpointSlices, combined into the endpoints of ports.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use skep_api::{
    AddressType, EndpointSlice, IntOrString, ObjectKey, Protocol as Transport, Service, ServiceBackendPort,
    SessionAffinity, rollout::TrafficShare,
};

use crate::{
    annotations::Protocol,
    upstream::{Canary, Endpoint, Endpoints, Upstream},
};

/// All services, and the ports that routes use.
#[derive(Default)]
pub(super) struct Services {
    services: HashMap<ObjectKey, Ports>,
    slices: HashMap<ObjectKey, BTreeMap<String, Slice>>,
    /// The service of a slice.
    service_of: HashMap<ObjectKey, ObjectKey>,
    upstreams: HashMap<ObjectKey, Vec<Arc<Upstream>>>,
    /// The targets of the ExternalName services.
    targets: HashMap<ObjectKey, ObjectKey>,
}

/// The relevant fields of a service.
struct Ports {
    external_name: Option<String>,
    by_client: bool,
    ports: Vec<Port>,
}

struct Port {
    name: Box<str>,
    number: i32,
    transport: Transport,
    /// Its `targetPort`, if that is a number.
    target: Option<i32>,
    protocol: Option<Protocol>,
}

/// The relevant fields of an EndpointSlice.
struct Slice {
    /// By the name of the service's port.
    ports: Vec<(Box<str>, Transport, u16)>,
    endpoints: Vec<Member>,
    share: Option<Box<TrafficShare>>,
}

struct Member {
    address: IpAddr,
    is_ready: bool,
    is_serving: bool,
}

impl Services {
    pub(super) fn put(&mut self, service: &Service) {
        let ports = service.spec.ports.iter();
        let ports = Ports {
            external_name: service.external_name().map(str::to_owned),
            by_client: service.spec.session_affinity == SessionAffinity::ClientIP,
            ports: ports
                .map(|port| Port {
                    name: port.name.as_str().into(),
                    number: port.port,
                    transport: port.protocol,
                    target: match port.target_port {
                        Some(IntOrString::Int(number @ 1..)) => Some(number),
                        _ => None,
                    },
                    protocol: port.app_protocol.as_deref().and_then(Protocol::of_port),
                })
                .collect(),
        };
        let key = service.metadata.key();
        self.remove(&key);
        self.targets.extend(
            service
                .external_name()
                .and_then(Service::of_host)
                .map(|target| (key.clone(), target)),
        );
        self.services.insert(key, ports);
    }

    pub(super) fn remove(&mut self, key: &ObjectKey) {
        self.services.remove(key);
        self.targets.remove(key);
    }

    /// The services of the type ExternalName that point to one of the chosen ones.
    pub(super) fn aliases(&self, is_chosen: impl Fn(&ObjectKey) -> bool) -> Vec<ObjectKey> {
        let chosen = self.targets.iter().filter(|(_, target)| is_chosen(target));
        chosen.map(|(alias, _)| alias.clone()).collect()
    }

    /// Inserts a slice, and returns the services that it belongs or belonged to.
    pub(super) fn put_slice(&mut self, slice: &EndpointSlice) -> Vec<ObjectKey> {
        let key = slice.metadata.key();
        let mut touched: Vec<_> = self.remove_slice(&key).into_iter().collect();
        if let Some(service) = slice
            .service()
            .filter(|_| slice.address_type != AddressType::FQDN)
        {
            let service = ObjectKey::new(&key.namespace, service);
            let slices = self.slices.entry(service.clone()).or_default();
            slices.insert(key.name.clone(), Slice::of(slice));
            self.service_of.insert(key, service.clone());
            touched.push(service);
        }
        touched
    }

    /// Removes a slice, and returns its service.
    pub(super) fn remove_slice(&mut self, key: &ObjectKey) -> Option<ObjectKey> {
        let service = self.service_of.remove(key)?;
        if let Some(slices) = self.slices.get_mut(&service) {
            slices.remove(&key.name);
            if slices.is_empty() {
                self.slices.remove(&service);
            }
        }
        Some(service)
    }

    /// A port of a service, shared between all routes that use it. A port without name and number is its first one.
    pub(super) fn upstream(&mut self, service: &ObjectKey, port: &ServiceBackendPort) -> Arc<Upstream> {
        self.upstream_for(service, port, Transport::Tcp)
    }

    /// As [`Self::upstream`], for a port of any protocol.
    pub(super) fn upstream_for(
        &mut self,
        service: &ObjectKey,
        port: &ServiceBackendPort,
        transport: Transport,
    ) -> Arc<Upstream> {
        let known = self.upstreams.entry(service.clone()).or_default();
        if let Some(upstream) = known
            .iter()
            .find(|upstream| upstream.port == *port && upstream.transport == transport)
        {
            return Arc::clone(upstream);
        }
        let mut upstream = Upstream::new(port.clone());
        upstream.transport = transport;
        let upstream = Arc::new(upstream);
        known.push(Arc::clone(&upstream));
        upstream.replace(self.endpoints(service, &upstream));
        upstream
    }

    /// Updates the endpoints of a service's ports, and drops unused ports.
    pub(super) fn refresh(&mut self, service: &ObjectKey) {
        let Some(mut upstreams) = self.upstreams.remove(service) else {
            return;
        };
        upstreams.retain(|upstream| Arc::strong_count(upstream) > 1);
        for upstream in &upstreams {
            upstream.replace(self.endpoints(service, upstream));
        }
        if !upstreams.is_empty() {
            self.upstreams.insert(service.clone(), upstreams);
        }
    }

    /// Why a port of a service that a route uses can have no endpoints.
    pub(super) fn problem(&self, service: &ObjectKey, port: &ServiceBackendPort) -> Option<String> {
        let upstreams = self.upstreams.get(service)?;
        let upstream = upstreams
            .iter()
            .find(|upstream| upstream.port == *port && upstream.transport == Transport::Tcp)?;
        upstream.endpoints().problem.clone()
    }

    fn endpoints(&self, service: &ObjectKey, upstream: &Upstream) -> Endpoints {
        let found = self.find(
            service,
            (&upstream.port, upstream.transport),
            &upstream.endpoints().list,
            true,
        );
        found.unwrap_or_else(|problem| Endpoints {
            problem: Some(problem),
            ..Endpoints::default()
        })
    }

    /// One alias is followed: admission has checked where that leads, but not where another namespace's does.
    fn find(
        &self,
        service: &ObjectKey,
        (wanted, transport): (&ServiceBackendPort, Transport),
        known: &[Arc<Endpoint>],
        follows: bool,
    ) -> Result<Endpoints, String> {
        let found = self
            .services
            .get(service)
            .ok_or_else(|| format!("service {service} does not exist"))?;
        let no_port = || match wanted.name.as_str() {
            "" if wanted.number == 0 => format!("service {service} lists no TCP port: add one"),
            "" => format!("service {service} has no TCP port {}", wanted.number),
            name => format!("service {service} has no TCP port `{name}`"),
        };
        let port = found.port(wanted, transport);
        let Some(name) = &found.external_name else {
            let port = port.ok_or_else(no_port)?;
            let mut list = self.members(service, port, known);
            return Ok(Endpoints {
                canary: self.canary(service, &mut list),
                list,
                by_client: found.by_client,
                protocol: port.protocol,
                ..Endpoints::default()
            });
        };
        if !follows {
            return Err(format!(
                "service {service} is an alias too: name the host that it stands for"
            ));
        }
        // An alias need not list its ports.
        let number = port.map_or(wanted.number, |port| port.target.unwrap_or(port.number));
        let number = u16::try_from(number)
            .ok()
            .filter(|number| *number > 0)
            .ok_or_else(no_port)?;
        let mut endpoints = match self.targets.get(service) {
            Some(target) => {
                let port = ServiceBackendPort {
                    number: number.into(),
                    ..ServiceBackendPort::default()
                };
                self.find(target, (&port, transport), known, false)?
            }
            None => Endpoints::named(name, number),
        };
        endpoints.protocol = port.and_then(|port| port.protocol).or(endpoints.protocol);
        Ok(endpoints)
    }

    /// Moves the endpoints of a rollout's canary to the start of the list.
    fn canary(&self, service: &ObjectKey, list: &mut [Arc<Endpoint>]) -> Option<Canary> {
        let shares = Vec::from_iter(
            self.slices
                .get(service)?
                .values()
                .filter_map(|slice| slice.share.as_deref()),
        );
        let percent = shares.first()?.percent;
        let addresses = shares.iter().flat_map(|share| &share.addresses);
        let addresses: HashSet<IpAddr> = addresses.filter_map(|address| address.parse().ok()).collect();
        let is_canary = |endpoint: &Arc<Endpoint>| addresses.contains(&endpoint.address.ip());
        list.sort_by_key(|endpoint| !is_canary(endpoint));
        Some(Canary {
            count: list.partition_point(is_canary),
            percent,
        })
    }

    /// The ready endpoints; without any, those that still serve while they terminate. Existing endpoints are reused.
    fn members(&self, service: &ObjectKey, port: &Port, known: &[Arc<Endpoint>]) -> Vec<Arc<Endpoint>> {
        let slices = || self.slices.get(service).into_iter().flat_map(BTreeMap::values);
        let addresses = |takes: fn(&Member) -> bool| -> Vec<SocketAddr> {
            let mut addresses: Vec<_> = slices()
                .filter_map(|slice| {
                    let (.., number) = slice
                        .ports
                        .iter()
                        .find(|(name, transport, _)| *name == port.name && *transport == port.transport)?;
                    let members = slice.endpoints.iter().filter(move |member| takes(member));
                    Some(members.map(|member| SocketAddr::new(member.address, *number)))
                })
                .flatten()
                .collect();
            // An endpoint may be in two slices while it moves from one to the other.
            addresses.sort_unstable();
            addresses.dedup();
            // The pods of a dual-stack Service count once.
            if addresses.first().is_some_and(SocketAddr::is_ipv4) {
                addresses.retain(SocketAddr::is_ipv4);
            }
            addresses
        };
        let mut addresses_now = addresses(|member| member.is_ready);
        if addresses_now.is_empty() {
            addresses_now = addresses(|member| member.is_serving);
        }
        let known: HashMap<_, _> = known
            .iter()
            .map(|endpoint| (endpoint.address, endpoint))
            .collect();
        addresses_now
            .into_iter()
            .map(|address| match known.get(&address) {
                Some(endpoint) => Arc::clone(endpoint),
                None => Arc::new(Endpoint::new(address, None)),
            })
            .collect()
    }
}

impl Ports {
    fn port(&self, wanted: &ServiceBackendPort, transport: Transport) -> Option<&Port> {
        self.ports
            .iter()
            .filter(|port| port.transport == transport)
            .find(|port| match wanted.name.as_str() {
                "" => port.number == wanted.number || wanted.number == 0,
                name => *port.name == *name,
            })
    }
}

impl Slice {
    fn of(slice: &EndpointSlice) -> Self {
        let ports = slice.ports.iter().filter_map(|port| {
            let number = u16::try_from(port.port?).ok()?;
            Some((
                port.name.clone().unwrap_or_default().into(),
                port.protocol.unwrap_or_default(),
                number,
            ))
        });
        let endpoints = slice.endpoints.iter().filter_map(|endpoint| {
            Some(Member {
                address: endpoint.addresses.first()?.parse().ok()?,
                is_ready: endpoint.conditions.is_ready(),
                is_serving: endpoint.conditions.is_serving(),
            })
        });
        Self {
            ports: ports.collect(),
            endpoints: endpoints.collect(),
            share: TrafficShare::of(slice).map(Box::new),
        }
    }
}
