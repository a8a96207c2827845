//! Rules for the API. Its Service leads to the agent of the pod's node, at an address that no object shows. So a rule for the
//! address in its Endpoints, or for a node at the API's port, counts for that agent too.

use std::net::IpAddr;

use skep_api::{Node, Service};

use super::{Allow, Peer, Ports, matching::is_within};
use crate::{facts::Facts, planner::gateway_of};

const TCP: u8 = 6;
const PUBLISHED_PORT: u16 = 443;

/// The ports of the API in Kubernetes and in skep.
const SERVER_PORTS: [u16; 2] = [6443, 7443];

impl Allow {
    /// True if the rule is about connections to the API. A wider block that happens to hold the Service's address is not.
    pub(crate) fn names_api(&self, facts: &Facts, published: Option<IpAddr>) -> bool {
        let Peer::Addresses(block, except) = &self.peer else {
            return false;
        };
        let has_port = |port| match self.ports {
            Ports::Any | Ports::Of(TCP) => true,
            Ports::Range(TCP, first, last) => (first..=last).contains(&port),
            _ => false,
        };
        let is_single = block.prefix == if block.address.is_ipv4() { 32 } else { 128 };
        let addresses = facts
            .list::<Node>(None)
            .flat_map(|(_, node)| &node.status.addresses);
        let mut addresses = addresses.filter_map(|one| one.address.parse().ok());
        is_single && published == Some(block.address) && has_port(PUBLISHED_PORT)
            || block.prefix > 0
                && SERVER_PORTS.into_iter().any(has_port)
                && addresses.any(|address| is_within(address, *block, except))
    }
}

/// The address in the Endpoints of the API.
pub(crate) fn published_address(facts: &Facts) -> Option<IpAddr> {
    facts
        .get::<Service>(&Service::api_key())?
        .spec
        .cluster_ip
        .parse()
        .ok()
}

/// True for the address at which the agent of a node answers its pods.
pub(crate) fn is_agent(facts: &Facts, address: IpAddr) -> bool {
    let mut gateways = facts.list::<Node>(None).filter_map(|(_, node)| gateway_of(node));
    gateways.any(|gateway| facts.primary().address(gateway) == address)
}
