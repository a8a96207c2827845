//! The addresses at which nodes are reached from outside.

use std::{collections::BTreeSet, net::IpAddr};

use skep_admission::load_balancer::proxy_ports::serve_ingresses_at;
use skep_api::{
    Exposure, LoadBalancerIngress, Node, NodeAddressType, NodeCondition, NodeConditionType, ObjectKey,
    PortStatus, Protocol, Service,
};
use skep_state::{Claim, State, StateEvent};

use crate::pods::versions;

/// The ports for HTTP and HTTPS that clients take where none is stated.
const USUAL: [i32; 2] = [80, 443];

/// The addresses of all nodes that are ready, or of all others where none is: their external ones, or the internal ones where no
/// node has an external one.
pub(super) fn addresses(state: &State) -> BTreeSet<IpAddr> {
    addresses_of(|| state.list(None))
}

/// As [`addresses`], of the nodes that serve Ingresses, with their ports where these are not 80 and 443. A port that a Service
/// holds does not count: its connections never reach the proxy.
pub(crate) fn serving(state: &State) -> Vec<LoadBalancerIngress> {
    let ports = |node: &Node| {
        let ingress = node.status.ingress.as_ref()?;
        let ports =
            [ingress.http_port, ingress.https_port].map(|port| holder(state, port).map_or(port, |_| 0));
        (ports != [0, 0]).then_some(ports)
    };
    let all: BTreeSet<[i32; 2]> = state.list::<Node>(None).filter_map(ports).collect();
    let mut found = Vec::new();
    for these in all {
        let nodes = || state.list::<Node>(None).filter(|node| ports(node) == Some(these));
        let mut addresses = listed(addresses_of(nodes));
        if these != USUAL {
            let ports: Vec<PortStatus> = these.into_iter().filter(|port| *port != 0).map(open).collect();
            addresses.iter_mut().for_each(|one| one.ports.clone_from(&ports));
        }
        found.extend(addresses);
    }
    found
}

/// A port of the nodes' proxies that a Service holds, and that Service.
pub(crate) fn taken_from_ingresses(state: &State) -> Option<(i32, &ObjectKey)> {
    let serving = state
        .list::<Node>(None)
        .filter_map(|node| node.status.ingress.as_ref());
    let mut ports = serving.flat_map(|ingress| [ingress.http_port, ingress.https_port]);
    ports.find_map(|port| Some((port, holder(state, port)?)))
}

/// True if the event is about a Service with a port of the nodes' proxies.
pub(crate) fn may_take_from_ingresses(state: &State, event: &StateEvent) -> bool {
    let (before, after) = versions::<Service>(event).unwrap_or_default();
    let balancers = before
        .into_iter()
        .chain(after)
        .filter(|service| service.exposure() == Some(Exposure::Nodes));
    let mut ports = balancers.flat_map(|service| &service.spec.ports);
    ports.any(|port| serve_ingresses_at(state, port.port))
}

fn holder(state: &State, port: i32) -> Option<&ObjectKey> {
    state.holder(Claim::NodePort(Protocol::Tcp, u16::try_from(port).ok()?))
}

/// True if a node has the address.
pub(crate) fn has_address(state: &State, address: &str) -> bool {
    let mut addresses = state.list::<Node>(None).flat_map(|node| &node.status.addresses);
    addresses.any(|one| one.address == address)
}

fn open(port: i32) -> PortStatus {
    PortStatus {
        port,
        ..PortStatus::default()
    }
}

fn addresses_of<'a, I: Iterator<Item = &'a Node>>(all: impl Fn() -> I) -> BTreeSet<IpAddr> {
    let ready = || all().filter(|node| is_ready(node));
    let external = of_type(ready(), NodeAddressType::ExternalIP);
    let found = [
        external,
        of_type(ready(), NodeAddressType::InternalIP),
        of_type(all(), NodeAddressType::ExternalIP),
        of_type(all(), NodeAddressType::InternalIP),
    ];
    let mut found = found.into_iter().filter(|addresses| !addresses.is_empty());
    found.next().unwrap_or_default()
}

/// True where the event may change [`addresses`], [`serving`], or the addresses of Gateways' proxies.
pub(crate) fn concerns(event: &StateEvent) -> bool {
    versions::<Node>(event).is_some_and(|(before, after)| before.map(facts) != after.map(facts))
}

fn facts(node: &Node) -> impl PartialEq + use<'_> {
    (
        is_ready(node),
        &node.spec.pod_cidrs,
        &node.status.addresses,
        &node.status.ingress,
    )
}

fn is_ready(node: &Node) -> bool {
    NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready)
}

fn of_type<'a>(nodes: impl Iterator<Item = &'a Node>, r#type: NodeAddressType) -> BTreeSet<IpAddr> {
    nodes
        .flat_map(|node| &node.status.addresses)
        .filter(|address| address.r#type == r#type)
        .filter_map(|address| address.address.parse().ok())
        .collect()
}

/// Addresses as a status has them.
pub(super) fn listed(addresses: impl IntoIterator<Item = IpAddr>) -> Vec<LoadBalancerIngress> {
    let listed = |address: IpAddr| LoadBalancerIngress {
        ip: address.to_string(),
        ..LoadBalancerIngress::default()
    };
    addresses.into_iter().map(listed).collect()
}
