//! The nodes that may announce an address, in a random order that all of them compute alike.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use skep_api::{
    AddressPool, ConditionStatus, Exposure, LabelSelector, Node, NodeCondition, NodeConditionType, ObjectKey,
    Service, TrafficPolicy,
};

use super::Rank;
use crate::{
    facts::{Endpoint, Facts},
    planner::address_of,
};

/// The label of nodes that take no traffic of load balancers.
pub const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// The number of nodes that watch an address. If they are lost all at once, others follow when the servers have noticed.
const WATCHERS: usize = 4;

/// A node that may announce an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Its name.
    pub node: String,
    /// Its own address.
    pub address: IpAddr,
}

/// An address that a few nodes watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    /// The Services that have the address: several if they share it.
    pub services: Vec<ObjectKey>,
    /// The nodes that watch it, the preferred one first.
    pub candidates: Vec<Candidate>,
}

/// The watchers of each address that a Service has of an AddressPool.
pub fn watches(facts: &Facts) -> BTreeMap<IpAddr, Watch> {
    if facts.list::<AddressPool>(None).next().is_none() {
        return BTreeMap::new();
    }
    let nodes = EligibleNode::all(facts);
    let services = facts.list::<Service>(None);
    let pooled = services.filter(|(_, service)| service.exposure() == Some(Exposure::Pool));
    let mut holders: BTreeMap<IpAddr, Vec<&Service>> = BTreeMap::new();
    for (_, service) in pooled {
        let listed = service.status.load_balancer.ingress.iter();
        for address in listed.filter_map(|ingress| ingress.ip.parse().ok()) {
            holders.entry(address).or_default().push(service);
        }
    }
    let watch = |(address, services): (IpAddr, Vec<&Service>)| {
        let watch = Watch {
            services: services.iter().map(|service| service.metadata.key()).collect(),
            candidates: candidates(facts, &services, address, &nodes),
        };
        (address, watch)
    };
    holders.into_iter().map(watch).collect()
}

/// A node that may take traffic of load balancers.
struct EligibleNode<'a> {
    node: &'a Node,
    address: IpAddr,
    is_lost: bool,
}

impl<'a> EligibleNode<'a> {
    /// One node for each machine.
    fn all(facts: &'a Facts) -> Vec<Self> {
        let mut machines = BTreeSet::new();
        let nodes = facts.list::<Node>(None).map(|(_, node)| node);
        let nodes = nodes.filter(|node| !node.metadata.labels.contains_key(EXCLUDED));
        let known = nodes.filter_map(|node| {
            Some(Self {
                node,
                address: address_of(node)?,
                is_lost: is_lost(node),
            })
        });
        known.filter(|known| machines.insert(known.address)).collect()
    }
}

/// True if the servers have had no contact with the node for long.
fn is_lost(node: &Node) -> bool {
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
    ready.is_some_and(|ready| ready.status == ConditionStatus::Unknown)
}

fn candidates(
    facts: &Facts,
    services: &[&Service],
    address: IpAddr,
    nodes: &[EligibleNode<'_>],
) -> Vec<Candidate> {
    let selector = selector(facts, address);
    let with_endpoints = nodes_serving_all(facts, services);
    let mut ranked: Vec<_> = nodes
        .iter()
        .filter(|known| selector.is_none_or(|selector| selector.matches(&known.node.metadata.labels)))
        .map(|known| (known, known.node.metadata.name.as_str()))
        .filter(|(_, name)| with_endpoints.as_ref().is_none_or(|nodes| nodes.contains(name)))
        .map(|(known, name)| (known.is_lost, Rank::of(name, address), known.address))
        .collect();
    ranked.sort();
    ranked.truncate(WATCHERS);
    let candidate = |(_, rank, address): (bool, Rank, IpAddr)| Candidate {
        node: rank.node,
        address,
    };
    ranked.into_iter().map(candidate).collect()
}

/// The nodes that the address's pool selects.
fn selector(facts: &Facts, address: IpAddr) -> Option<&LabelSelector> {
    let mut pools = facts.list::<AddressPool>(None).map(|(_, pool)| pool);
    let pool = pools.find(|pool| pool.spec.contains(address))?;
    pool.spec.node_selector.as_ref()
}

/// The nodes that have endpoints for each Service that needs local ones. If no node has, the first Services are served.
fn nodes_serving_all<'a>(facts: &'a Facts, services: &[&Service]) -> Option<BTreeSet<&'a str>> {
    let each = services
        .iter()
        .filter_map(|service| nodes_with_endpoints(facts, service));
    each.reduce(|so_far, next| {
        if so_far.is_disjoint(&next) {
            so_far
        } else {
            &so_far & &next
        }
    })
}

/// The nodes that pass traffic from outside on to an endpoint, if not all do. Without any endpoint, every node refuses it.
fn nodes_with_endpoints<'a>(facts: &'a Facts, service: &Service) -> Option<BTreeSet<&'a str>> {
    if service.spec.external_traffic_policy != Some(TrafficPolicy::Local) {
        return None;
    }
    let slices = facts.slices(&service.metadata.key());
    let nodes_of = |takes: fn(&Endpoint) -> bool| -> BTreeSet<&str> {
        let endpoints = slices.iter().flat_map(|slice| &slice.endpoints);
        let taking = endpoints.filter(|endpoint| takes(endpoint));
        taking.filter_map(|endpoint| endpoint.node.as_deref()).collect()
    };
    let ready = nodes_of(|endpoint| endpoint.conditions.is_ready());
    let ending =
        || nodes_of(|endpoint| endpoint.conditions.is_serving() && endpoint.conditions.is_terminating());
    let found = if ready.is_empty() { ending() } else { ready };
    (!found.is_empty()).then_some(found)
}
