//! The IP families of the cluster, which annotations of a namespace decide.

use skep_api::{IpFamily, Ipv6Prefix, PrimaryFamily};

use crate::State;

impl State {
    /// The cluster's prefix, while it has IPv6.
    pub fn ipv6_prefix(&self) -> Option<Ipv6Prefix> {
        Ipv6Prefix::of(self.get(&Ipv6Prefix::key()))
    }

    /// The family of the pods' first addresses.
    pub fn primary_family(&self) -> PrimaryFamily {
        PrimaryFamily::of(self.get(&Ipv6Prefix::key()))
    }

    /// The families of pods and Services, the primary one first.
    pub fn ip_families(&self) -> &'static [IpFamily] {
        match self.ipv6_prefix() {
            None => &[IpFamily::IPv4],
            Some(_) if self.primary_family().is_ipv6() => &[IpFamily::IPv6],
            Some(_) => &IpFamily::ALL,
        }
    }
}
