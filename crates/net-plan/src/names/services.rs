//! The services and ready endpoints behind names.

use std::net::IpAddr;

use skep_api::{ObjectKey, Protocol, Service, ServiceType};

use super::Names;
use crate::facts::Slice;

/// How a service is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Addressing<'a> {
    /// At its cluster IPs.
    Virtual(Vec<IpAddr>),
    /// At its endpoints.
    Headless,
    /// Its name is an alias of this one.
    Alias(&'a str),
}

/// An endpoint that takes traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Endpoint<'a> {
    pub(super) address: IpAddr,
    /// Its label below the service's name; derived from the address if it is `None`.
    hostname: Option<&'a str>,
    /// The number of the queried port; else 0.
    pub(super) port: u16,
}

/// A named port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PortName<'a> {
    pub(super) name: &'a str,
    pub(super) protocol: Protocol,
}

impl<'a> Names<'a> {
    pub(super) fn service(self, key: &ObjectKey) -> Option<Addressing<'a>> {
        self.facts.get::<Service>(key).map(Addressing::of)
    }

    /// The ports of a service.
    pub(super) fn ports(self, key: &ObjectKey) -> impl Iterator<Item = PortName<'a>> {
        let ports = self
            .facts
            .get::<Service>(key)
            .into_iter()
            .flat_map(|service| &service.spec.ports);
        ports.map(|port| PortName {
            name: &port.name,
            protocol: port.protocol,
        })
    }

    /// The number of a service's own port.
    pub(super) fn port(self, key: &ObjectKey, port: PortName<'_>) -> Option<u16> {
        let ports = &self.facts.get::<Service>(key)?.spec.ports;
        let own = ports
            .iter()
            .find(|own| own.name == port.name && own.protocol == port.protocol)?;
        own.port.try_into().ok()
    }

    /// The ready endpoints of a service, each once; with a port, those that have it.
    pub(super) fn endpoints(self, key: &ObjectKey, port: Option<PortName<'_>>) -> Vec<Endpoint<'a>> {
        let mut all = Vec::new();
        for slice in self.facts.slices(key) {
            let Some(port) = port.map_or(Some(0), |port| port.number_in(slice)) else {
                continue;
            };
            let ready = slice
                .endpoints
                .iter()
                .filter(|endpoint| endpoint.conditions.is_ready());
            all.extend(ready.map(|endpoint| Endpoint {
                address: endpoint.address,
                hostname: endpoint.hostname.as_deref().filter(|name| !name.is_empty()),
                port,
            }));
        }
        all.sort_unstable();
        all.dedup();
        all
    }

    /// The names below the cluster's domain that an address has: that of the service whose cluster IP it is, or those of
    /// endpoints that have a host name or a headless service.
    pub(super) fn names_of(self, address: IpAddr) -> Vec<(&'a ObjectKey, String)> {
        if let Some(key) = self.facts.service_at(address) {
            return vec![(key, format!("{}.{}.svc", key.name, key.namespace))];
        }
        let services = self.facts.services_with(address);
        let names = services.flat_map(|key| {
            let reached = self.service(key);
            let is_named = move |endpoint: &Endpoint<'_>| match reached {
                Some(Addressing::Headless) => true,
                Some(Addressing::Virtual(_)) => endpoint.hostname.is_some(),
                Some(Addressing::Alias(_)) | None => false,
            };
            let endpoints = self.endpoints(key, None).into_iter();
            let own = endpoints.filter(move |endpoint| endpoint.address == address && is_named(endpoint));
            own.map(move |endpoint| {
                (
                    key,
                    format!("{}.{}.{}.svc", endpoint.label(), key.name, key.namespace),
                )
            })
        });
        names.collect()
    }
}

impl<'a> Addressing<'a> {
    fn of(service: &'a Service) -> Self {
        if service.spec.r#type == ServiceType::ExternalName {
            return Self::Alias(&service.spec.external_name);
        }
        if service.is_headless() {
            return Self::Headless;
        }
        let all = &service.spec.cluster_ips;
        let first = all.is_empty().then_some(&service.spec.cluster_ip);
        let addresses = all.iter().chain(first);
        Self::Virtual(addresses.filter_map(|address| address.parse().ok()).collect())
    }
}

impl Endpoint<'_> {
    /// Its name below that of the service.
    pub(super) fn label(&self) -> String {
        match self.hostname {
            Some(name) => name.to_owned(),
            None => self.address.to_string().replace(['.', ':'], "-"),
        }
    }

    /// True if this is its label; `address` is the address that the label encodes.
    pub(super) fn is(&self, label: &str, address: Option<IpAddr>) -> bool {
        match self.hostname {
            Some(name) => name.eq_ignore_ascii_case(label),
            None => Some(self.address) == address,
        }
    }
}

impl PortName<'_> {
    fn number_in(self, slice: &Slice) -> Option<u16> {
        let port = slice.ports.iter().find(|port| {
            port.name.as_deref().unwrap_or_default() == self.name
                && port.protocol.unwrap_or_default() == self.protocol
        })?;
        port.port?.try_into().ok()
    }
}
