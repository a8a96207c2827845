//! Selects the endpoints for a port of a service.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use skep_api::{IpFamily, Node, ObjectKey, Service, ServicePort, TrafficDistribution};

use super::gateway_of;
use crate::facts::{Endpoint, Facts, number};

/// The address and port of an endpoint.
pub(crate) type Target = (IpAddr, u16);

/// The endpoints that receive connections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Backends {
    /// Of all nodes, or the preferred ones according to the traffic distribution.
    pub(crate) all: Vec<Target>,
    /// Of the client's node.
    pub(crate) local: Vec<Target>,
}

/// The client's location.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Locality<'a> {
    /// That of the client's connection.
    pub(crate) family: IpFamily,
    pub(crate) node: &'a str,
    /// Empty if the node has none.
    pub(crate) zone: &'a str,
    /// The port of the node's API proxy.
    pub(crate) api_port: u16,
    /// The nodes that do not answer the client's.
    pub(crate) unreachable: &'a BTreeSet<String>,
}

impl Backends {
    pub(crate) fn of(facts: &Facts, service: &Service, port: &ServicePort, locality: Locality<'_>) -> Self {
        let endpoints = endpoints(facts, &service.metadata.key(), port, locality.family);
        if endpoints.is_empty() && service.is_api() {
            return Self::api_proxy(facts, locality);
        }
        let all = usable(endpoints.iter().map(|(target, endpoint)| (*target, *endpoint)));
        let here = endpoints
            .iter()
            .filter(|(_, endpoint)| endpoint.node.as_deref() == Some(locality.node));
        let local = usable(here.map(|(target, endpoint)| (*target, *endpoint)));
        Self {
            all: targets(&nearest(
                reachable(all, locality),
                service.spec.traffic_distribution,
                locality,
            )),
            local: targets(&local),
        }
    }

    pub(super) fn api_proxy(facts: &Facts, locality: Locality<'_>) -> Self {
        let gateway = facts
            .get::<Node>(&ObjectKey::cluster(locality.node))
            .and_then(gateway_of)
            .map(|address| facts.primary().address(address))
            .filter(|address| locality.family.has(*address));
        let local = Vec::from_iter(gateway.map(|address| (address, locality.api_port)));
        Self {
            all: local.clone(),
            local,
        }
    }
}

/// True if an endpoint is ready, or still serves while it terminates.
pub(super) fn takes(facts: &Facts, service: &Service, port: &ServicePort, target: Target) -> bool {
    let endpoints = endpoints(facts, &service.metadata.key(), port, IpFamily::of(target.0));
    endpoints
        .get(&target)
        .is_some_and(|endpoint| endpoint.conditions.is_ready() || endpoint.conditions.is_serving())
}

/// The endpoints of all slices. An endpoint that moves between slices may be in two; ready in one counts.
fn endpoints<'a>(
    facts: &'a Facts,
    service: &ObjectKey,
    port: &ServicePort,
    family: IpFamily,
) -> BTreeMap<Target, &'a Endpoint> {
    let mut found = BTreeMap::new();
    for slice in facts.slices(service) {
        let ports = slice.ports.iter().filter(|known| {
            known.name.as_deref().unwrap_or_default() == port.name
                && number(known.protocol.unwrap_or_default()) == number(port.protocol)
        });
        for number in ports.filter_map(|known| known.port?.try_into().ok()) {
            for endpoint in slice
                .endpoints
                .iter()
                .filter(|endpoint| family.has(endpoint.address))
            {
                let known = found.entry((endpoint.address, number)).or_insert(endpoint);
                if endpoint.conditions.is_ready() {
                    *known = endpoint;
                }
            }
        }
    }
    found
}

/// The ready endpoints; without any, those that still serve while they terminate.
fn usable<'a>(endpoints: impl Iterator<Item = (Target, &'a Endpoint)>) -> Vec<(Target, &'a Endpoint)> {
    let (ready, others): (Vec<_>, Vec<_>) =
        endpoints.partition(|(_, endpoint)| endpoint.conditions.is_ready());
    if !ready.is_empty() {
        return ready;
    }
    let answers = |(_, endpoint): &(Target, &Endpoint)| {
        endpoint.conditions.is_serving() && endpoint.conditions.is_terminating()
    };
    others.into_iter().filter(answers).collect()
}

/// Without the endpoints on unreachable nodes, unless they are the last ones: the probes may be wrong.
fn reachable<'a>(
    mut endpoints: Vec<(Target, &'a Endpoint)>,
    locality: Locality<'_>,
) -> Vec<(Target, &'a Endpoint)> {
    let is_reachable = |(_, endpoint): &(Target, &Endpoint)| {
        let node = endpoint.node.as_deref();
        node.is_none_or(|node| !locality.unreachable.contains(node))
    };
    if endpoints.iter().any(is_reachable) {
        endpoints.retain(is_reachable);
    }
    endpoints
}

/// The endpoints on the client's node or in its zone, if the service or topology hints prefer them; all if there are none.
fn nearest<'a>(
    endpoints: Vec<(Target, &'a Endpoint)>,
    preference: Option<TrafficDistribution>,
    locality: Locality<'_>,
) -> Vec<(Target, &'a Endpoint)> {
    let on_node = |endpoint: &Endpoint| {
        let hints = endpoint.hints.iter().flat_map(|hints| &hints.for_nodes);
        hints.into_iter().any(|hint| hint.name == locality.node)
            || preference == Some(TrafficDistribution::PreferSameNode)
                && endpoint.node.as_deref() == Some(locality.node)
    };
    let in_zone = |endpoint: &Endpoint| {
        let hints = endpoint.hints.iter().flat_map(|hints| &hints.for_zones);
        !locality.zone.is_empty()
            && (hints.into_iter().any(|hint| hint.name == locality.zone)
                || preference.is_some() && endpoint.zone.as_deref() == Some(locality.zone))
    };
    let near = |is_near: &dyn Fn(&Endpoint) -> bool| -> Vec<(Target, &'a Endpoint)> {
        let all = endpoints.iter().copied();
        all.filter(|(_, endpoint)| is_near(endpoint)).collect()
    };
    for near in [near(&on_node), near(&in_zone)] {
        if !near.is_empty() {
            return near;
        }
    }
    endpoints
}

fn targets(endpoints: &[(Target, &Endpoint)]) -> Vec<Target> {
    endpoints.iter().map(|(target, _)| *target).collect()
}
