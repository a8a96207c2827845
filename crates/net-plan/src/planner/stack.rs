//! The addresses of one IP family. Each family has a table of its own, planned by the same code.

use std::net::IpAddr;

use skep_api::{Cidr, IpFamily, Ipv6Prefix, Node, NodeAddressType};

use super::gateway_of;
use crate::settings::Settings;

/// The cluster's addresses of one family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stack {
    /// `None` for IPv4.
    prefix: Option<Ipv6Prefix>,
    pub(super) pods: Cidr,
    pub(super) services: Cidr,
}

impl Stack {
    pub(super) fn new(settings: &Settings, prefix: Option<Ipv6Prefix>) -> Self {
        let block = |block| prefix.map_or(block, |prefix| prefix.block(block));
        Self {
            prefix,
            pods: block(settings.pods),
            services: block(settings.services),
        }
    }

    pub(super) fn prefix(self) -> Option<Ipv6Prefix> {
        self.prefix
    }

    pub(super) fn family(self) -> IpFamily {
        IpFamily::of(self.pods.address)
    }

    pub(super) fn has(self, address: IpAddr) -> bool {
        self.family().has(address)
    }

    /// This family's counterpart of a pod's IPv4 address.
    pub(super) fn of_pod(self, address: IpAddr) -> Option<IpAddr> {
        let own = self.prefix.map_or(address, |prefix| prefix.address(address));
        address.is_ipv4().then_some(own)
    }

    /// The blocks of the node's pods, its pod CIDR first.
    pub(super) fn blocks_of(self, node: &Node) -> Vec<Cidr> {
        let in_family = |block| self.prefix.map_or(block, |prefix| prefix.block(block));
        node.pod_blocks().map(in_family).collect()
    }

    /// The address with which processes of a node connect to pods.
    pub(super) fn gateway_of(self, node: &Node) -> Option<IpAddr> {
        self.of_pod(gateway_of(node)?)
    }
}

/// The node's internal IP of a family.
pub(crate) fn address_in(node: &Node, family: IpFamily) -> Option<IpAddr> {
    let all = node.status.addresses.iter();
    let internal = all.filter(|address| address.r#type == NodeAddressType::InternalIP);
    internal
        .filter_map(|internal| internal.address.parse().ok())
        .find(|address| family.has(*address))
}
