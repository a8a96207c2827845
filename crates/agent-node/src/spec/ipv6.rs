//! The IPv6 addresses of a pod and of its node.

use std::net::{IpAddr, Ipv6Addr};

use skep_api::{Ipv6Prefix, PrimaryFamily};

/// A pod's IPv6 configuration; by default it has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PodIpv6 {
    /// `None` for a pod with IPv4 only.
    pub prefix: Option<Ipv6Prefix>,
    /// The node's address.
    pub host: Option<Ipv6Addr>,
    /// If it is IPv6, the pod has no address of IPv4.
    pub primary: PrimaryFamily,
}

impl PodIpv6 {
    /// The node's addresses, that of the primary family first, from its internal IP.
    pub fn host_ips(self, host_ip: &str) -> Vec<String> {
        let mut all = both(host_ip, self.host.map(IpAddr::V6));
        if self.primary.is_ipv6() {
            all.reverse();
        }
        all
    }

    /// The first of [`Self::host_ips`]; empty if there is none.
    pub fn host_ip(self, host_ip: &str) -> String {
        self.host_ips(host_ip).into_iter().next().unwrap_or_default()
    }

    /// A pod's addresses, that of the primary family first, from either one.
    pub fn pod_ips(self, pod_ip: &str, host_network: bool) -> Vec<String> {
        if host_network {
            return self.host_ips(pod_ip);
        }
        let own = self.prefix.zip(pod_ip.parse().ok());
        match own.map(|(prefix, address)| prefix.address(address)) {
            Some(own) if self.primary.is_ipv6() => vec![own.to_string()],
            own => both(pod_ip, own),
        }
    }
}

fn both(first: &str, second: Option<IpAddr>) -> Vec<String> {
    let second = second
        .map(|address| address.to_string())
        .filter(|second| second != first);
    let all = [first.to_owned()].into_iter().chain(second);
    all.filter(|_| !first.is_empty()).collect()
}
