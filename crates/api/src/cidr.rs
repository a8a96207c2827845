//! [`Cidr`]: blocks of IP addresses, and the division of IPv4 blocks into subnets.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    ops::Range,
    str::FromStr,
};

/// A block of addresses such as `10.64.3.0/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Cidr {
    /// The network address.
    pub address: IpAddr,
    /// The prefix length.
    pub prefix: u8,
}

/// The text is not a CIDR block.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseCidrError {
    /// From [`str::parse`].
    #[error("`{0}` is not a range of addresses such as 10.64.3.0/24")]
    Any(String),
    /// From [`Cidr::parse_ipv4`].
    #[error(
        "`{0}` is not a block of IPv4 addresses: write its first address and a prefix length, such as 10.244.0.0/16"
    )]
    Ipv4(String),
}

impl Cidr {
    /// The block that contains the address; `None` if the prefix is longer than the address.
    pub fn new(address: IpAddr, prefix: u8) -> Option<Self> {
        let host_bits = |width: u32| width.checked_sub(prefix.into());
        let address = match address {
            IpAddr::V4(address) => {
                let mask = u32::MAX.checked_shl(host_bits(32)?).unwrap_or(0);
                Ipv4Addr::from_bits(address.to_bits() & mask).into()
            }
            IpAddr::V6(address) => {
                let mask = u128::MAX.checked_shl(host_bits(128)?).unwrap_or(0);
                Ipv6Addr::from_bits(address.to_bits() & mask).into()
            }
        };
        Some(Self { address, prefix })
    }

    /// As [`str::parse`], but also accepts surrounding white space and a `+` before the prefix length.
    pub fn parse_lenient(text: &str) -> Option<Self> {
        split(text.trim()).and_then(|(address, prefix)| Self::new(address, prefix))
    }

    /// Parses an IPv4 block to allocate from.
    ///
    /// # Errors
    /// Also for IPv6, and for an address with host bits.
    pub fn parse_ipv4(text: &str) -> Result<Self, ParseCidrError> {
        split(text)
            .map(|(address, prefix)| Self { address, prefix })
            .filter(|block| block.address.is_ipv4() && block.contains(block.address))
            .ok_or_else(|| ParseCidrError::Ipv4(text.to_owned()))
    }

    /// True if the address is in the block.
    pub fn contains(self, address: IpAddr) -> bool {
        Self::new(address, self.prefix) == Some(self)
    }

    /// True if all addresses of the other block are in this one.
    pub fn covers(self, other: Self) -> bool {
        self.prefix <= other.prefix && self.contains(other.address)
    }

    /// True if the blocks have addresses in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.contains(other.address) || other.contains(self.address)
    }

    /// The number of IPv4 subnets with this prefix length; 0 if they are larger than the block.
    pub fn blocks(self, prefix: u8) -> u64 {
        if self.address.is_ipv4() && (self.prefix..=32).contains(&prefix) {
            1 << (prefix - self.prefix)
        } else {
            0
        }
    }

    /// The IPv4 subnet with this prefix length and index.
    pub fn block(self, prefix: u8, index: u64) -> Option<Self> {
        let offset = (index < self.blocks(prefix)).then(|| index << (32 - prefix))?;
        Self::new(self.nth(offset)?.into(), prefix)
    }

    /// The IPv4 address with this index.
    pub fn nth(self, index: u64) -> Option<Ipv4Addr> {
        let bits = ipv4_bits(self.address).filter(|_| index < self.blocks(32))? + index;
        u32::try_from(bits).ok().map(Ipv4Addr::from_bits)
    }

    /// The index of an IPv4 address; `None` if it is outside the block.
    pub fn index_of(self, address: IpAddr) -> Option<u64> {
        let offset = ipv4_bits(address)?.checked_sub(ipv4_bits(self.address)?)?;
        (offset < self.blocks(32)).then_some(offset)
    }

    /// The indexes of the IPv4 subnets that overlap another block.
    pub fn overlapping_subnets(self, prefix: u8, other: Self) -> Range<u64> {
        match self.index_of(other.address) {
            _ if other.covers(self) => 0..self.blocks(prefix),
            Some(first) if self.blocks(prefix) > 0 => {
                let last = first + other.blocks(32) - 1;
                let host_bits = 32 - prefix;
                (first >> host_bits)..(last >> host_bits) + 1
            }
            _ => 0..0,
        }
    }
}

impl FromStr for Cidr {
    type Err = ParseCidrError;

    /// Parses `address/prefix`, and clears the host bits of the address.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        split(text)
            .filter(|_| !text.contains('+'))
            .and_then(|(address, prefix)| Self::new(address, prefix))
            .ok_or_else(|| ParseCidrError::Any(text.to_owned()))
    }
}

impl serde::Serialize for Cidr {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> serde::Deserialize<'de> for Cidr {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(serde::de::Error::custom)
    }
}

impl fmt::Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.prefix)
    }
}

fn split(text: &str) -> Option<(IpAddr, u8)> {
    let (address, prefix) = text.split_once('/')?;
    Some((address.parse().ok()?, prefix.parse().ok()?))
}

fn ipv4_bits(address: IpAddr) -> Option<u64> {
    match address {
        IpAddr::V4(address) => Some(address.to_bits().into()),
        IpAddr::V6(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cidr(text: &str) -> Cidr {
        text.parse().unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn a_block_has_its_addresses_and_no_others() {
        let block = cidr("10.64.3.7/24");
        assert_eq!(block.to_string(), "10.64.3.0/24");
        for (address, inside) in [
            ("10.64.3.0", true),
            ("10.64.3.255", true),
            ("10.64.4.0", false),
            ("::ffff:10.64.3.1", false),
        ] {
            assert_eq!(block.contains(address.parse().unwrap()), inside, "{address}");
        }
        assert!(cidr("0.0.0.0/0").covers(block) && cidr("::/0").contains("fd00::1".parse().unwrap()));
        assert!(block.covers(block) && !block.covers(cidr("10.64.0.0/16")));
        assert!(!cidr("::/0").covers(block) && !cidr("10.0.0.1/32").contains("10.0.0.2".parse().unwrap()));
        for wrong in [
            "",
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0.0/+8",
            "10.0.0/8",
            "::/129",
            "a/8",
        ] {
            assert!(wrong.parse::<Cidr>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_parsers_differ_in_what_they_accept() {
        for (text, accepted) in [
            ("10.0.0.0/8", [true, true, true]),
            ("10.0.0.1/8", [true, true, false]),
            ("fd00::/64", [true, true, false]),
            ("10.0.0.0/+8", [false, true, true]),
            (" 10.0.0.0/8", [false, true, false]),
            ("10.0.0.0/33", [false; 3]),
            ("10.0.0.0/-1", [false; 3]),
            ("10.0.0.0", [false; 3]),
        ] {
            let parsed = [
                text.parse().ok(),
                Cidr::parse_lenient(text),
                Cidr::parse_ipv4(text).ok(),
            ];
            assert_eq!(parsed.map(|block| block.is_some()), accepted, "{text}");
        }
    }

    #[test]
    fn block_is_made_of_smaller_ones() {
        let cluster = cidr("10.244.0.0/16");
        assert_eq!(cluster.blocks(24), 256);
        assert_eq!(cluster.block(24, 0), Some(cidr("10.244.0.0/24")));
        assert_eq!(cluster.block(24, 255), Some(cidr("10.244.255.0/24")));
        assert_eq!(cluster.block(24, 256), None);
        assert_eq!((cluster.blocks(8), cluster.block(8, 0)), (0, None));
        assert_eq!(cidr("0.0.0.0/0").blocks(32), 1 << 32);
        assert_eq!(
            cidr("0.0.0.0/0").block(32, (1 << 32) - 1),
            Some(cidr("255.255.255.255/32"))
        );
    }

    #[test]
    fn overlapping_subnets_share_an_address() {
        let cluster = cidr("10.244.0.0/16");
        assert_eq!(cluster.overlapping_subnets(24, cidr("10.244.7.0/24")), 7..8);
        assert_eq!(cluster.overlapping_subnets(24, cidr("10.244.8.0/22")), 8..12);
        assert_eq!(cluster.overlapping_subnets(24, cidr("10.244.7.128/25")), 7..8);
        assert_eq!(cluster.overlapping_subnets(24, cidr("10.0.0.0/8")), 0..256);
        assert_eq!(cluster.overlapping_subnets(24, cidr("10.245.0.0/24")), 0..0);
    }

    #[test]
    fn each_address_has_an_index() {
        let services = cidr("10.96.0.0/12");
        let resolver = Ipv4Addr::new(10, 96, 0, 10);
        assert_eq!(services.nth(10), Some(resolver));
        assert_eq!(services.index_of(resolver.into()), Some(10));
        for other in [Ipv4Addr::new(10, 95, 0, 1), Ipv4Addr::new(10, 112, 0, 0)] {
            assert_eq!(services.index_of(other.into()), None);
        }
    }
}
