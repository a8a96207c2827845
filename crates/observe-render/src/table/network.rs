//! Services, endpoints, policies and address pools as rows.

use skep_api::{
    AddressPool, EgressPolicy, EndpointSlice, Endpoints, LoadBalancerStatus, NetworkPolicy, Service,
    ServiceType, Time,
};

use super::{AGE, Column, NAME, shown, wide};
use crate::{
    age::age,
    cells::{first_of, or_none, selector},
};

const POD_SELECTOR: Column = shown("POD-SELECTOR", "string", "The pods that it is about.");

pub(super) const SERVICE_COLUMNS: &[Column] = &[
    NAME,
    shown("TYPE", "string", "How it is reached."),
    shown("CLUSTER-IP", "string", "Its address inside the cluster."),
    shown("EXTERNAL-IP", "string", "Where it is reached from outside."),
    shown("PORT(S)", "string", "Its ports, with those of the nodes."),
    AGE,
    wide("SELECTOR", "string", "The pods behind it."),
];

pub(super) fn service_row(service: &Service, now: Time) -> Vec<String> {
    let spec = &service.spec;
    let labels = spec.selector.iter().map(|(key, value)| format!("{key}={value}"));
    vec![
        service.metadata.name.clone(),
        format!("{:?}", spec.r#type),
        or_none(&spec.cluster_ip),
        external_ip(service),
        or_none(ports(service)),
        age(now, service.metadata.creation_timestamp),
        or_none(labels.collect::<Vec<_>>().join(",")),
    ]
}

fn external_ip(service: &Service) -> String {
    let spec = &service.spec;
    if spec.r#type == ServiceType::ExternalName {
        return or_none(&spec.external_name);
    }
    let mut addresses = outside_addresses(&service.status.load_balancer);
    for ip in &spec.external_ips {
        if !addresses.contains(&ip.as_str()) {
            addresses.push(ip);
        }
    }
    if addresses.is_empty() && spec.r#type == ServiceType::LoadBalancer {
        return "<pending>".to_owned();
    }
    or_none(addresses.join(","))
}

/// The IP addresses, or else host names, at which something is reached from outside.
pub(crate) fn outside_addresses(status: &LoadBalancerStatus) -> Vec<&str> {
    let addresses = status.ingress.iter().map(|one| {
        let name = if one.ip.is_empty() { &one.hostname } else { &one.ip };
        name.as_str()
    });
    addresses.collect()
}

/// `80:30080/TCP,443/TCP`.
fn ports(service: &Service) -> String {
    let ports = service.spec.ports.iter().map(|port| match port.node_port {
        0 => format!("{}/{}", port.port, port.protocol),
        node_port => format!("{}:{node_port}/{}", port.port, port.protocol),
    });
    ports.collect::<Vec<_>>().join(",")
}

pub(super) const ENDPOINTS_COLUMNS: &[Column] = &[
    NAME,
    shown("ENDPOINTS", "string", "Those that take traffic."),
    AGE,
];

pub(super) fn endpoints_row(endpoints: &Endpoints, now: Time) -> Vec<String> {
    let mut found = Vec::new();
    for subset in &endpoints.subsets {
        for address in &subset.addresses {
            if subset.ports.is_empty() {
                found.push(address.ip.clone());
            }
            let ports = subset.ports.iter().filter_map(|port| port.port);
            found.extend(ports.map(|port| crate::address::with_port(&address.ip, port)));
        }
    }
    vec![
        endpoints.metadata.name.clone(),
        or_none(first_of(&found)),
        age(now, endpoints.metadata.creation_timestamp),
    ]
}

pub(super) const SLICE_COLUMNS: &[Column] = &[
    NAME,
    shown(
        "ADDRESSTYPE",
        "string",
        "The kind of address that its endpoints have.",
    ),
    shown("PORTS", "string", "The ports that each of them has."),
    shown("ENDPOINTS", "string", "Their addresses."),
    AGE,
];

pub(super) fn slice_row(slice: &EndpointSlice, now: Time) -> Vec<String> {
    let port = |port: &skep_api::EndpointPort| port.port.map_or("*".to_owned(), |number| number.to_string());
    let ports: Vec<String> = slice.ports.iter().map(port).collect();
    let addresses = slice.endpoints.iter().flat_map(|endpoint| &endpoint.addresses);
    let addresses: Vec<String> = addresses.cloned().collect();
    let or_unset = |text: String| {
        if text.is_empty() {
            "<unset>".to_owned()
        } else {
            text
        }
    };
    vec![
        slice.metadata.name.clone(),
        format!("{:?}", slice.address_type),
        or_unset(first_of(&ports)),
        or_unset(first_of(&addresses)),
        age(now, slice.metadata.creation_timestamp),
    ]
}

pub(super) const NETWORK_POLICY_COLUMNS: &[Column] = &[NAME, POD_SELECTOR, AGE];

pub(super) fn network_policy_row(policy: &NetworkPolicy, now: Time) -> Vec<String> {
    vec![
        policy.metadata.name.clone(),
        selector(&policy.spec.pod_selector),
        age(now, policy.metadata.creation_timestamp),
    ]
}

pub(super) const EGRESS_POLICY_COLUMNS: &[Column] = &[
    NAME,
    POD_SELECTOR,
    shown("HOSTS", "string", "The hosts that they may connect to."),
    AGE,
];

pub(super) fn egress_policy_row(policy: &EgressPolicy, now: Time) -> Vec<String> {
    let names = policy.spec.egress.iter().flat_map(|rule| &rule.names);
    vec![
        policy.metadata.name.clone(),
        selector(&policy.spec.pod_selector),
        or_none(first_of(&names.cloned().collect::<Vec<_>>())),
        age(now, policy.metadata.creation_timestamp),
    ]
}

pub(super) const ADDRESS_POOL_COLUMNS: &[Column] = &[
    NAME,
    shown("ADDRESSES", "string", "The addresses that it has."),
    shown(
        "AUTO-ASSIGN",
        "boolean",
        "Whether services get one without asking.",
    ),
    shown("ASSIGNED", "integer", "How many services have."),
    shown("FREE", "integer", "How many are left."),
    AGE,
];

pub(super) fn address_pool_row(pool: &AddressPool, now: Time) -> Vec<String> {
    vec![
        pool.metadata.name.clone(),
        or_none(first_of(&pool.spec.addresses)),
        pool.spec.auto_assign.to_string(),
        pool.status.assigned.to_string(),
        pool.status.free.to_string(),
        age(now, pool.metadata.creation_timestamp),
    ]
}
