//! Cluster-wide network settings, and CIDR blocks.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    str::FromStr,
};

use ipnet::IpNet;

/// Cluster-wide network settings, equal on all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The pod CIDR of the cluster.
    pub pods: Block,
    /// The service CIDR, from which cluster IPs are allocated.
    pub services: Block,
    /// The cluster domain, such as `cluster.local`.
    pub domain: String,
    /// Routes packets between nodes without VXLAN; all nodes have to be on one link.
    pub direct_routes: bool,
}

impl Settings {
    /// The cluster IP of the DNS resolver: the tenth address of the service CIDR.
    pub fn resolver(&self) -> IpAddr {
        match self.services.address {
            IpAddr::V4(first) => Ipv4Addr::from_bits(first.to_bits() | 10).into(),
            IpAddr::V6(first) => Ipv6Addr::from_bits(first.to_bits() | 10).into(),
        }
    }
}

/// A CIDR block, such as `10.96.0.0/12`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Block {
    /// The network address.
    pub address: IpAddr,
    /// The prefix length.
    pub prefix: u8,
}

/// The text is not a CIDR block.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a block of addresses such as 10.96.0.0/12")]
pub struct ParseBlockError(String);

impl Block {
    /// True if the address is in the block.
    pub fn contains(self, address: IpAddr) -> bool {
        first(address, self.prefix) == Some(self.address)
    }

    /// True if the blocks have addresses in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.contains(other.address) || other.contains(self.address)
    }
}

impl FromStr for Block {
    type Err = ParseBlockError;

    fn from_str(text: &str) -> Result<Self, ParseBlockError> {
        let parse = || {
            let (address, prefix) = text.trim().split_once('/')?;
            let prefix = prefix.parse().ok()?;
            let address = first(address.parse().ok()?, prefix)?;
            Some(Self { address, prefix })
        };
        parse().ok_or_else(|| ParseBlockError(text.to_owned()))
    }
}

impl fmt::Display for Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.prefix)
    }
}

/// The network address for a prefix length; `None` if the prefix is longer than the address.
fn first(address: IpAddr, prefix: u8) -> Option<IpAddr> {
    Some(IpNet::new(address, prefix).ok()?.network())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_has_the_addresses_that_begin_like_it() {
        let block: Block = "10.96.7.7/12".parse().unwrap();
        assert_eq!(block.to_string(), "10.96.0.0/12");
        let has = |address: &str| block.contains(address.parse().unwrap());
        assert!(has("10.96.0.0") && has("10.111.255.255"));
        assert!(!has("10.112.0.0") && !has("10.95.255.255") && !has("::1"));
        assert!(
            "0.0.0.0/0"
                .parse::<Block>()
                .unwrap()
                .contains([1, 2, 3, 4].into())
        );
    }

    #[test]
    fn a_block_that_is_none_is_refused() {
        for text in [
            "",
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0/8",
            "fd00::/129",
            "10.0.0.0/-1",
        ] {
            assert!(text.parse::<Block>().is_err(), "{text}");
        }
    }
}
