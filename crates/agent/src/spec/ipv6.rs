//! The IPv6 addresses of a pod and of its node.

use std::net::{IpAddr, Ipv6Addr};

use skep_api::Ipv6Prefix;

/// What a pod has of IPv6; the default is nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PodIpv6 {
    /// `None` for a pod with IPv4 only.
    pub prefix: Option<Ipv6Prefix>,
    /// The node's address.
    pub host: Option<Ipv6Addr>,
}

impl PodIpv6 {
    /// The node's addresses, from that of IPv4.
    pub(crate) fn host_ips(self, host_ip: &str) -> Vec<String> {
        both(host_ip, self.host.map(IpAddr::V6))
    }

    /// A pod's addresses, from that of IPv4.
    pub(crate) fn pod_ips(self, pod_ip: &str, host_network: bool) -> Vec<String> {
        if host_network {
            return self.host_ips(pod_ip);
        }
        let own = self.prefix.zip(pod_ip.parse().ok());
        both(pod_ip, own.map(|(prefix, address)| prefix.address(address)))
    }
}

fn both(first: &str, second: Option<IpAddr>) -> Vec<String> {
    let all = [first.to_owned()]
        .into_iter()
        .chain(second.map(|address| address.to_string()));
    all.filter(|_| !first.is_empty()).collect()
}
