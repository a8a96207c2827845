//! The endpoints that a node has of a Service, for health checks from outside.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::ObjectKey;

use crate::facts::Facts;

/// The number of ready endpoints of a Service on a node.
pub fn local_endpoints(facts: &Facts, service: &ObjectKey, node: &str) -> usize {
    let endpoints = facts.slices(service).iter().flat_map(|slice| &slice.endpoints);
    let local = endpoints.filter(|endpoint| endpoint.node.as_deref() == Some(node));
    let ready = local.filter(|endpoint| endpoint.conditions.is_ready());
    ready
        .map(|endpoint| endpoint.address)
        .collect::<BTreeSet<IpAddr>>()
        .len()
}
