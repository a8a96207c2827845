//! CIDR blocks, in lists of allowed clients and trusted proxies.

use std::{
    net::{IpAddr, Ipv6Addr},
    str::FromStr,
};

use ipnet::Ipv6Net;

/// A CIDR block; IPv4 addresses are stored as IPv4-mapped IPv6 addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Block(Ipv6Net);

impl Block {
    /// True if the address is in the block.
    pub(crate) fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&mapped(address))
    }

    /// Reads a list such as `10.0.0.0/8, 192.168.1.7`.
    ///
    /// # Errors
    /// Names the first invalid entry.
    pub(crate) fn list(text: &str) -> Result<Vec<Self>, String> {
        text.split(',')
            .map(str::trim)
            .filter(|entry| !entry.is_empty())
            .map(str::parse)
            .collect()
    }
}

impl FromStr for Block {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let wrong = || format!("`{text}` is not a block of addresses such as 10.0.0.0/8");
        let (address, prefix) = text
            .split_once('/')
            .map_or((text, None), |(address, prefix)| (address, Some(prefix)));
        let address: IpAddr = address.parse().map_err(|_| wrong())?;
        let bits: u8 = if address.is_ipv4() { 32 } else { 128 };
        let prefix = prefix.map_or(Ok(bits), str::parse).map_err(|_| wrong())?;
        let block = Ipv6Net::new(mapped(address), prefix.saturating_add(128 - bits));
        Ok(Self(block.map_err(|_| wrong())?.trunc()))
    }
}

fn mapped(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_holds_the_addresses_that_share_its_prefix() {
        let inside =
            |block: &str, address: &str| block.parse::<Block>().unwrap().contains(address.parse().unwrap());
        assert!(inside("10.1.0.0/16", "10.1.255.255"));
        assert!(!inside("10.1.0.0/16", "10.2.0.0"));
        assert!(inside("10.1.2.3/16", "10.1.0.0"));
        assert!(inside("192.168.1.7", "192.168.1.7"));
        assert!(inside("0.0.0.0/0", "203.0.113.9"));
        assert!(!inside("0.0.0.0/0", "2001:db8::1"));
        assert!(inside("2001:db8::/32", "2001:db8:1::1"));
        assert!(inside("::/0", "2001:db8::1"));
    }

    #[test]
    fn a_list_with_a_wrong_entry_is_refused() {
        assert_eq!(Block::list("10.0.0.0/8, 172.16.0.0/12").unwrap().len(), 2);
        for wrong in ["10.0.0.0/33", "office", "10.0.0.0/8,10.0.0/8"] {
            let error = Block::list(wrong).unwrap_err();
            assert!(error.contains("is not a block of addresses"), "{error}");
        }
    }
}
