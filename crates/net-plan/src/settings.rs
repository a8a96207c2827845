//! Cluster-wide network settings.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};
use skep_api::{Cidr, PrimaryFamily};

/// Cluster-wide network settings, equal on all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The pod CIDR of the cluster.
    pub pods: Cidr,
    /// The service CIDR, from which cluster IPs are allocated.
    pub services: Cidr,
    /// The cluster domain, such as `cluster.local`.
    pub domain: String,
    /// Routes packets between nodes without VXLAN; all nodes have to be on one link.
    pub direct_routes: bool,
}

impl Settings {
    /// The cluster IP of the DNS resolver: the tenth address of the service CIDR.
    pub fn resolver(&self, primary: PrimaryFamily) -> IpAddr {
        match primary.address(self.services.address) {
            IpAddr::V4(first) => Ipv4Addr::from_bits(first.to_bits() | 10).into(),
            IpAddr::V6(first) => Ipv6Addr::from_bits(first.to_bits() | 10).into(),
        }
    }
}
