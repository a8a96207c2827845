//! The IPv6 addresses of a cluster: those of IPv4, behind one prefix.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    str::FromStr,
};

use crate::marks;
use crate::{AddressType, Cidr, IpFamily, Namespace, ObjectKey, Pod, PodStatus, Service};

/// The first 96 bits of the IPv6 addresses of pods and Services. The other 32 are an address of the cluster's IPv4 ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ipv6Prefix(u128);

/// The family of the first address of pods, of the Services that state none, and of the cluster's own Services. It is IPv6 only in
/// a cluster without IPv4, whose IPv4 ranges then merely number the addresses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PrimaryFamily(Option<Ipv6Prefix>);

/// The text is not a block that can be a cluster's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a block of IPv6 addresses for a cluster: write a /96 or larger one of fc00::/7 or 2000::/3, such as fd00:1::/64"
)]
pub struct ParseIpv6PrefixError(String);

impl Ipv6Prefix {
    /// The annotation that switches IPv6 on.
    pub const ANNOTATION: &str = marks::IPV6_PREFIX;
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

    /// The last 32 bits of an address: for that of a pod, its IPv4 counterpart with any prefix.
    pub fn number(address: IpAddr) -> Ipv4Addr {
        match address {
            IpAddr::V4(address) => address,
            IpAddr::V6(address) => Ipv4Addr::from_bits(address.to_bits() as u32),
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

impl PrimaryFamily {
    /// The annotation, beside [`Ipv6Prefix::ANNOTATION`], that takes IPv4 from the cluster if it is `true`.
    pub const ANNOTATION: &str = marks::IPV6_ONLY;

    /// Reads the setting from the namespace of [`Ipv6Prefix::key`].
    pub fn of(namespace: Option<&Namespace>) -> Self {
        let value = namespace.and_then(|namespace| namespace.metadata.annotations.get(Self::ANNOTATION));
        Self(Ipv6Prefix::of(namespace).filter(|_| value.is_some_and(|value| value == "true")))
    }

    /// True in a cluster without IPv4.
    pub fn is_ipv6(self) -> bool {
        self.0.is_some()
    }

    /// The family itself.
    pub fn family(self) -> IpFamily {
        if self.is_ipv6() {
            IpFamily::IPv6
        } else {
            IpFamily::IPv4
        }
    }

    /// This family's counterpart of an address in the cluster's IPv4 ranges.
    pub fn address(self, address: impl Into<IpAddr>) -> IpAddr {
        let address = address.into();
        self.0.map_or(address, |prefix| prefix.address(address))
    }

    /// This family's counterpart of a block in those ranges.
    pub fn block(self, block: Cidr) -> Cidr {
        self.0.map_or(block, |prefix| prefix.block(block))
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

    /// The address that stands for all of a machine's.
    pub fn unspecified(self) -> IpAddr {
        match self {
            Self::IPv4 => Ipv4Addr::UNSPECIFIED.into(),
            Self::IPv6 => Ipv6Addr::UNSPECIFIED.into(),
        }
    }

    /// The loopback address.
    pub fn localhost(self) -> IpAddr {
        match self {
            Self::IPv4 => Ipv4Addr::LOCALHOST.into(),
            Self::IPv6 => Ipv6Addr::LOCALHOST.into(),
        }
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

impl From<IpFamily> for AddressType {
    fn from(family: IpFamily) -> Self {
        match family {
            IpFamily::IPv4 => Self::IPv4,
            IpFamily::IPv6 => Self::IPv6,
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

impl PodStatus {
    /// The [number](Ipv6Prefix::number) of the pod IP.
    pub fn address_number(&self) -> Option<Ipv4Addr> {
        self.pod_ip.parse().ok().map(Ipv6Prefix::number)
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
