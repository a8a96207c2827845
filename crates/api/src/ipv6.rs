//! The IPv6 addresses of a cluster: those of IPv4, behind one prefix.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    str::FromStr,
};

use crate::{Cidr, IpFamily, Namespace, ObjectKey, Pod, Service};

/// The first 96 bits of the IPv6 addresses of pods and Services. The other 32 are an address of the cluster's IPv4 ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ipv6Prefix(u128);

/// The text is not a block that can be a cluster's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a block of IPv6 addresses for a cluster: write a /96 or larger one of fc00::/7 or 2000::/3, such as fd00:1::/64"
)]
pub struct ParseIpv6PrefixError(String);

impl Ipv6Prefix {
    /// The annotation that switches IPv6 on.
    pub const ANNOTATION: &str = "skep.io/ipv6-prefix";
    const LENGTH: u8 = 96;

    /// The namespace that has the annotation.
    pub fn key() -> ObjectKey {
        ObjectKey::cluster("kube-system")
    }

    /// Reads the setting from the namespace of [`Ipv6Prefix::key`].
    pub fn of(namespace: Option<&Namespace>) -> Option<Self> {
        namespace?
            .metadata
            .annotations
            .get(Self::ANNOTATION)?
            .parse()
            .ok()
    }

    /// A unique local prefix (RFC 4193) with this random global ID.
    pub fn unique_local(id: [u8; 5]) -> Self {
        let mut octets = [0; 16];
        octets[0] = 0xfd;
        octets[1..6].copy_from_slice(&id);
        Self(u128::from_be_bytes(octets))
    }

    /// The prefix as a /96 block.
    pub fn all(self) -> Cidr {
        Cidr {
            address: Ipv6Addr::from_bits(self.0).into(),
            prefix: Self::LENGTH,
        }
    }

    /// The counterpart of an IPv4 address; one of IPv6 stays.
    pub fn address(self, address: IpAddr) -> IpAddr {
        match address {
            IpAddr::V4(address) => Ipv6Addr::from_bits(self.0 | u128::from(address.to_bits())).into(),
            IpAddr::V6(_) => address,
        }
    }

    /// The counterpart of an IPv4 block.
    pub fn block(self, block: Cidr) -> Cidr {
        Cidr {
            address: self.address(block.address),
            prefix: block.prefix + if block.address.is_ipv4() { Self::LENGTH } else { 0 },
        }
    }

    /// The IPv4 counterpart of an address with this prefix; any other stays.
    pub fn ipv4(self, address: IpAddr) -> IpAddr {
        match address {
            IpAddr::V6(own) => {
                u32::try_from(own.to_bits() ^ self.0).map_or(address, |bits| Ipv4Addr::from_bits(bits).into())
            }
            IpAddr::V4(_) => address,
        }
    }
}

impl FromStr for Ipv6Prefix {
    type Err = ParseIpv6PrefixError;

    /// Takes the first /96 of a block.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let block = Cidr::parse_lenient(text).filter(|block| block.prefix <= Self::LENGTH);
        match block.map(|block| block.address) {
            Some(IpAddr::V6(first)) if first.is_unique_local() || first.segments()[0] >> 13 == 1 => {
                Ok(Self(first.to_bits()))
            }
            _ => Err(ParseIpv6PrefixError(text.to_owned())),
        }
    }
}

impl fmt::Display for Ipv6Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.all().fmt(f)
    }
}

impl IpFamily {
    /// Both, IPv4 first.
    pub const ALL: [Self; 2] = [Self::IPv4, Self::IPv6];

    /// The family of an address.
    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::IPv4 } else { Self::IPv6 }
    }

    /// True if the address is of this family.
    pub fn has(self, address: IpAddr) -> bool {
        Self::of(address) == self
    }

    /// The other family.
    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Self::IPv4 => Self::IPv6,
            Self::IPv6 => Self::IPv4,
        }
    }
}

impl Service {
    /// Its families, the primary one first; never empty.
    pub fn families(&self) -> &[IpFamily] {
        match &self.spec.ip_families[..] {
            [] => &[IpFamily::IPv4],
            families => families,
        }
    }
}

impl Pod {
    /// The pod IP of this family in the status, if there is one.
    pub fn ip_of(&self, family: IpFamily) -> Option<&String> {
        let all = self.status.pod_ips.iter().map(|one| &one.ip);
        let mut all = [&self.status.pod_ip].into_iter().chain(all);
        all.find(|ip| !ip.is_empty() && ip.contains(':') == (family == IpFamily::IPv6))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_and_blocks_have_counterparts() {
        let prefix: Ipv6Prefix = "fd00:1::/64".parse().unwrap();
        assert_eq!(prefix.to_string(), "fd00:1::/96");
        let pod = IpAddr::from([10, 244, 1, 7]);
        assert_eq!(prefix.address(pod).to_string(), "fd00:1::af4:107");
        assert_eq!(prefix.ipv4(prefix.address(pod)), pod);
        let foreign = "fd00:2::af4:107".parse().unwrap();
        assert_eq!(prefix.ipv4(foreign), foreign);
        let services = prefix.block("10.96.0.0/12".parse().unwrap());
        assert_eq!(services.to_string(), "fd00:1::a60:0/108");
        assert_eq!(
            Ipv6Prefix::unique_local([1, 2, 3, 4, 5]).to_string(),
            "fd01:203:405::/96"
        );
    }

    #[test]
    fn only_large_unicast_blocks_are_prefixes() {
        assert!("2001:db8::/96".parse::<Ipv6Prefix>().is_ok());
        for wrong in [
            "",
            "fd00::",
            "fd00::/97",
            "10.0.0.0/8",
            "fe80::/64",
            "ff02::/64",
            "::/0",
            "::ffff:0:0/96",
        ] {
            assert!(wrong.parse::<Ipv6Prefix>().is_err(), "{wrong}");
        }
    }
}
