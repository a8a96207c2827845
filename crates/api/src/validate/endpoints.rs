//! Endpoint slices and endpoints.

use std::collections::BTreeSet;

use super::meta;
use crate::{
    AddressType, Endpoint, EndpointAddress, EndpointPort, EndpointSlice, EndpointSubset, Endpoints,
    errors::Errors, names, path::Path,
};

const ENDPOINTS_MAX: usize = 1000;
const PORTS_MAX: usize = 100;
const ADDRESSES_MAX: usize = 100;

/// Checks an endpoint slice.
pub(crate) fn slice(slice: &EndpointSlice, root: &Path<'_>, errors: &mut Errors) {
    let list = root.field("endpoints");
    meta::at_most(slice.endpoints.len(), ENDPOINTS_MAX, &list, errors);
    for (index, one) in slice.endpoints.iter().enumerate().take(ENDPOINTS_MAX) {
        endpoint(one, slice.address_type, &list.index(index), errors);
    }
    ports(&slice.ports, &root.field("ports"), errors);
}

/// Checks endpoints.
pub(crate) fn endpoints(endpoints: &Endpoints, root: &Path<'_>, errors: &mut Errors) {
    let list = root.field("subsets");
    for (index, one) in endpoints.subsets.iter().enumerate() {
        subset(one, &list.index(index), errors);
    }
}

fn endpoint(endpoint: &Endpoint, r#type: AddressType, path: &Path<'_>, errors: &mut Errors) {
    let list = path.field("addresses");
    if endpoint.addresses.is_empty() {
        errors.required(&list, "is missing; every endpoint needs an address");
    }
    meta::at_most(endpoint.addresses.len(), ADDRESSES_MAX, &list, errors);
    for (index, address) in endpoint.addresses.iter().enumerate().take(ADDRESSES_MAX) {
        errors.about(&list.index(index), address, wrong_address(address, r#type));
    }
    hostname(
        endpoint.hostname.as_deref().unwrap_or_default(),
        &path.field("hostname"),
        errors,
    );
    node_name(endpoint.node_name.as_deref(), &path.field("nodeName"), errors);
    let nodes = endpoint.hints.as_ref().map_or(&[][..], |hints| &hints.for_nodes);
    let list = path.field("hints.forNodes");
    meta::distinct(nodes, |node| node.name.clone(), &list, errors);
    for (index, node) in nodes.iter().enumerate() {
        meta::reference(&node.name, &list.index(index).field("name"), errors);
    }
    let zones = endpoint.hints.as_ref().map_or(&[][..], |hints| &hints.for_zones);
    let list = path.field("hints.forZones");
    meta::distinct(zones, |zone| zone.name.clone(), &list, errors);
    for (index, zone) in zones.iter().enumerate() {
        errors.about(
            &list.index(index).field("name"),
            &zone.name,
            names::label_value(&zone.name),
        );
    }
}

fn wrong_address(address: &str, r#type: AddressType) -> Option<String> {
    let is_v6 = address.contains(':');
    match r#type {
        AddressType::FQDN => names::dns_subdomain(address.strip_suffix('.').unwrap_or(address)),
        AddressType::IPv4 if is_v6 => Some("is not an IPv4 address, as addressType says".to_owned()),
        AddressType::IPv6 if !is_v6 => Some("is not an IPv6 address, as addressType says".to_owned()),
        AddressType::IPv4 | AddressType::IPv6 => names::unicast_ip(address),
    }
}

fn subset(subset: &EndpointSubset, path: &Path<'_>, errors: &mut Errors) {
    if subset.addresses.is_empty() && subset.not_ready_addresses.is_empty() {
        errors.required(path, "needs addresses or notReadyAddresses");
    }
    for (field, addresses) in [
        ("addresses", &subset.addresses),
        ("notReadyAddresses", &subset.not_ready_addresses),
    ] {
        let list = path.field(field);
        for (
            index,
            EndpointAddress {
                ip,
                hostname: name,
                node_name: node,
                ..
            },
        ) in addresses.iter().enumerate()
        {
            let path = list.index(index);
            errors.about(&path.field("ip"), ip, names::unicast_ip(ip));
            hostname(name, &path.field("hostname"), errors);
            node_name(node.as_deref(), &path.field("nodeName"), errors);
        }
    }
    let list = path.field("ports");
    ports(&subset.ports, &list, errors);
    for (index, port) in subset.ports.iter().enumerate() {
        meta::port(port.port.unwrap_or(0), &list.index(index).field("port"), errors);
    }
}

fn ports(ports: &[EndpointPort], path: &Path<'_>, errors: &mut Errors) {
    meta::at_most(ports.len(), PORTS_MAX, path, errors);
    let mut seen = BTreeSet::new();
    for (index, port) in ports.iter().enumerate().take(PORTS_MAX) {
        let path = path.index(index);
        let name = port.name.as_deref().unwrap_or_default();
        if !name.is_empty() {
            errors.about(&path.field("name"), name, names::dns_label(name));
        }
        if !seen.insert(name) {
            errors.duplicate(&path.field("name"), name);
        }
        if let Some(number) = port.port.filter(|number| !(1..=65535).contains(number)) {
            errors.warn(
                &path.field("port"),
                format!("{number} is not between 1 and 65535, and gets no traffic"),
            );
        }
        if let Some(protocol) = &port.app_protocol {
            errors.about(
                &path.field("appProtocol"),
                protocol,
                names::qualified_name(protocol),
            );
        }
    }
}

fn hostname(name: &str, path: &Path<'_>, errors: &mut Errors) {
    if !name.is_empty() {
        errors.about(path, name, names::dns_label(name));
    }
}

fn node_name(name: Option<&str>, path: &Path<'_>, errors: &mut Errors) {
    if let Some(name) = name {
        errors.about(path, name, names::dns_subdomain(name));
    }
}
