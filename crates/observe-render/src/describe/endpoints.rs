//! Endpoints: as objects of their own, and as what is behind a service.

use std::collections::BTreeSet;

use skep_api::{
    Endpoint, EndpointAddress, EndpointPort, EndpointSlice, Endpoints, Service, ServicePort,
    rollout::TrafficShare,
};
use skep_state::State;

use super::{labels, names, page::Page};
use crate::cells::or_none;

/// As many endpoints as a line names.
const LISTED_MAX: usize = 10;

const UNSET: &str = "<unset>";

/// `10.244.0.7:8080` for each endpoint that takes traffic of the service's port; an endpoint may be in several slices.
pub(super) fn of_port(state: &State, service: &Service, port: &ServicePort) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for slice in slices(state, service) {
        let is_it = |one: &&EndpointPort| one.name.as_deref().unwrap_or_default() == port.name;
        for number in slice.ports.iter().filter(is_it).map(|one| one.port) {
            let ready = slice.endpoints.iter().filter(|one| one.conditions.is_ready());
            found.extend(ready.filter_map(|endpoint| {
                let address = endpoint.addresses.first()?;
                Some(number.map_or(address.clone(), |number| {
                    crate::address::with_port(address, number)
                }))
            }));
        }
    }
    found
}

/// The addresses of all endpoints of the service that take traffic.
pub(super) fn of_service(state: &State, service: &Service) -> BTreeSet<String> {
    let endpoints = slices(state, service).flat_map(|slice| &slice.endpoints);
    let ready = endpoints.filter(|endpoint| endpoint.conditions.is_ready());
    ready
        .filter_map(|endpoint| endpoint.addresses.first().cloned())
        .collect()
}

/// As [`listed`] for a port, with the share of a canary: `…; 10% to 10.244.0.8`.
pub(super) fn behind_proxy(state: &State, service: &Service, port: &ServicePort) -> String {
    let all = listed(&of_port(state, service, port));
    let shares = Vec::from_iter(slices(state, service).filter_map(TrafficShare::of));
    let Some(percent) = shares.first().map(|share| share.percent) else {
        return all;
    };
    let canaries = shares.into_iter().flat_map(|share| share.addresses).collect();
    format!("{all}; {percent}% to the canary {}", listed(&canaries))
}

fn slices<'a>(state: &'a State, service: &'a Service) -> impl Iterator<Item = &'a EndpointSlice> {
    let meta = &service.metadata;
    let slices = state.list::<EndpointSlice>(Some(meta.namespace.as_str()));
    slices.filter(|slice| slice.service() == Some(meta.name.as_str()))
}

/// `10.244.0.7:8080,10.244.0.8:8080`, shortened where there are many.
pub(super) fn listed(endpoints: &BTreeSet<String>) -> String {
    let shown: Vec<&str> = endpoints.iter().take(LISTED_MAX).map(String::as_str).collect();
    match endpoints.len().saturating_sub(LISTED_MAX) {
        0 => or_none(shown.join(",")),
        more => format!("{} + {more} more...", shown.join(",")),
    }
}

pub(super) fn endpoints(page: &mut Page, endpoints: &Endpoints) {
    names(page, &endpoints.metadata);
    labels(page, 0, &endpoints.metadata);
    page.heading(0, "Subsets");
    for subset in &endpoints.subsets {
        let list = |addresses: &[EndpointAddress]| {
            let ips = addresses.iter().map(|address| address.ip.as_str());
            or_none(ips.collect::<Vec<_>>().join(","))
        };
        page.field(1, "Addresses", list(&subset.addresses));
        page.field(1, "NotReadyAddresses", list(&subset.not_ready_addresses));
        ports(page, 1, &subset.ports);
    }
}

pub(super) fn slice(page: &mut Page, slice: &EndpointSlice) {
    names(page, &slice.metadata);
    labels(page, 0, &slice.metadata);
    page.field(0, "AddressType", format!("{:?}", slice.address_type));
    ports(page, 0, &slice.ports);
    page.heading(0, "Endpoints");
    let header = [
        "Addresses",
        "Conditions",
        "Hostname",
        "TargetRef",
        "NodeName",
        "Zone",
    ];
    page.table(1, &header, slice.endpoints.iter().map(row));
}

fn row(endpoint: &Endpoint) -> Vec<String> {
    let or_unset = |text: &Option<String>| text.clone().unwrap_or_else(|| UNSET.to_owned());
    let target = endpoint.target_ref.as_ref();
    vec![
        endpoint.addresses.join(","),
        condition(endpoint).to_owned(),
        or_unset(&endpoint.hostname),
        or_unset(&target.map(|target| format!("{}/{}", target.kind, target.name))),
        or_unset(&endpoint.node_name),
        or_unset(&endpoint.zone),
    ]
}

fn condition(endpoint: &Endpoint) -> &'static str {
    let conditions = endpoint.conditions;
    match (conditions.is_terminating(), conditions.is_serving()) {
        (true, true) => "Terminating, still serving",
        (true, false) => "Terminating",
        (false, _) if conditions.is_ready() => "Ready",
        (false, _) => "NotReady",
    }
}

fn ports(page: &mut Page, level: usize, ports: &[EndpointPort]) {
    page.heading(level, "Ports");
    let row = |port: &EndpointPort| {
        let name = port.name.as_deref().filter(|name| !name.is_empty());
        vec![
            name.unwrap_or(UNSET).to_owned(),
            port.port.map_or("*".to_owned(), |number| number.to_string()),
            port.protocol.unwrap_or_default().to_string(),
        ]
    };
    page.table(level + 1, &["Name", "Port", "Protocol"], ports.iter().map(row));
}
