//! A compact table of endpoints, made for tens of thousands.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use skep_api::{
    AddressType, EndpointConditions, EndpointHints, EndpointPort, EndpointSlice, Object, ObjectKey,
    ObjectMeta, rollout::TrafficShare,
};

/// An EndpointSlice: endpoints of a service that have the same ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slice {
    name: Box<str>,
    /// The annotation with a canary's share, for the proxies that start from these facts.
    share: Option<Box<str>>,
    /// The ports that every endpoint has.
    pub ports: Box<[EndpointPort]>,
    /// The endpoints.
    pub endpoints: Box<[Endpoint]>,
}

/// An endpoint of a service, usually a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// Its address.
    pub address: IpAddr,
    /// Readiness conditions.
    pub conditions: EndpointConditions,
    /// The DNS label of the endpoint below the service's name.
    pub hostname: Option<Box<str>>,
    /// The node.
    pub node: Option<Box<str>>,
    /// The zone.
    pub zone: Option<Box<str>>,
    /// Topology hints.
    pub hints: Option<Box<EndpointHints>>,
}

/// The endpoints of all services.
#[derive(Clone, Debug, Default)]
pub(super) struct Endpoints {
    by_service: BTreeMap<Arc<ObjectKey>, Vec<Slice>>,
    /// The service of each slice.
    services: BTreeMap<ObjectKey, Arc<ObjectKey>>,
    by_address: BTreeSet<(IpAddr, Arc<ObjectKey>)>,
    /// The smallest key, for range queries.
    nobody: Arc<ObjectKey>,
}

impl Endpoints {
    pub(super) fn set(&mut self, key: &ObjectKey, slice: &EndpointSlice) {
        self.remove(key);
        let Some(name) = slice.service() else {
            return;
        };
        let service = ObjectKey::new(&key.namespace, name);
        let known = self.by_service.get_key_value(&service);
        let service = known.map_or_else(|| Arc::new(service), |(known, _)| known.clone());
        let slice = Slice::of(slice);
        let addresses = slice.endpoints.iter().map(|endpoint| endpoint.address);
        self.by_address
            .extend(addresses.map(|address| (address, service.clone())));
        let slices = self.by_service.entry(service.clone()).or_default();
        slices.reserve_exact(1);
        slices.push(slice);
        self.services.insert(key.clone(), service);
    }

    pub(super) fn remove(&mut self, key: &ObjectKey) {
        let Some(service) = self.services.remove(key) else {
            return;
        };
        let slices = self
            .by_service
            .get_mut(&service)
            .expect("a slice is with its service");
        let index = slices.iter().position(|slice| *slice.name == *key.name);
        let removed = slices.remove(index.expect("a slice is with its service"));
        let others: BTreeSet<IpAddr> = addresses(slices).collect();
        for endpoint in &removed.endpoints {
            if !others.contains(&endpoint.address) {
                self.by_address.remove(&(endpoint.address, service.clone()));
            }
        }
        if slices.is_empty() {
            self.by_service.remove(&service);
        }
    }

    pub(super) fn of(&self, service: &ObjectKey) -> &[Slice] {
        self.by_service.get(service).map_or(&[], Vec::as_slice)
    }

    pub(super) fn service_of(&self, slice: &ObjectKey) -> Option<&ObjectKey> {
        self.services.get(slice).map(|service| &**service)
    }

    pub(super) fn services_with(&self, address: IpAddr) -> impl Iterator<Item = &ObjectKey> {
        self.by_address
            .range((address, self.nobody.clone())..)
            .take_while(move |(other, _)| *other == address)
            .map(|(_, service)| &**service)
    }

    pub(super) fn slice_keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.services.keys()
    }

    pub(super) fn objects(&self) -> impl Iterator<Item = Object> {
        let all = self.by_service.iter();
        all.flat_map(|(service, slices)| slices.iter().map(|slice| slice.object(service)))
    }
}

fn addresses(slices: &[Slice]) -> impl Iterator<Item = IpAddr> {
    let endpoints = slices.iter().flat_map(|slice| &slice.endpoints);
    endpoints.map(|endpoint| endpoint.address)
}

impl Slice {
    fn of(slice: &EndpointSlice) -> Self {
        let endpoints = slice.endpoints.iter().filter_map(|endpoint| {
            Some(Endpoint {
                address: endpoint.addresses.first()?.parse().ok()?,
                conditions: endpoint.conditions,
                hostname: boxed(endpoint.hostname.as_ref()),
                node: boxed(endpoint.node_name.as_ref()),
                zone: boxed(endpoint.zone.as_ref()),
                hints: endpoint.hints.clone().map(Box::new),
            })
        });
        Self {
            name: slice.metadata.name.as_str().into(),
            share: boxed(slice.metadata.annotations.get(TrafficShare::ANNOTATION)),
            ports: slice.ports.as_slice().into(),
            endpoints: endpoints.collect(),
        }
    }

    fn object(&self, service: &ObjectKey) -> Object {
        let endpoints = self.endpoints.iter().map(|endpoint| skep_api::Endpoint {
            addresses: vec![endpoint.address.to_string()],
            conditions: endpoint.conditions,
            hostname: endpoint.hostname.as_deref().map(str::to_owned),
            node_name: endpoint.node.as_deref().map(str::to_owned),
            zone: endpoint.zone.as_deref().map(str::to_owned),
            hints: endpoint.hints.as_deref().cloned(),
            ..skep_api::Endpoint::default()
        });
        let label = (EndpointSlice::SERVICE_NAME.to_owned(), service.name.clone());
        let is_v6 = self
            .endpoints
            .first()
            .is_some_and(|first| first.address.is_ipv6());
        let slice = EndpointSlice {
            metadata: ObjectMeta {
                name: self.name.to_string(),
                namespace: service.namespace.clone(),
                labels: [label].into(),
                annotations: self
                    .share
                    .iter()
                    .map(|share| (TrafficShare::ANNOTATION.to_owned(), share.to_string()))
                    .collect(),
                ..ObjectMeta::default()
            },
            address_type: if is_v6 {
                AddressType::IPv6
            } else {
                AddressType::IPv4
            },
            endpoints: endpoints.collect(),
            ports: self.ports.to_vec(),
        };
        slice.into()
    }
}

fn boxed(text: Option<&String>) -> Option<Box<str>> {
    text.map(|text| text.as_str().into())
}
