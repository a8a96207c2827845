//! Entries of an [`AddressPool`](crate::AddressPool): single addresses, ranges and blocks.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    str::FromStr,
};

use crate::{AddressPoolSpec, IpFamily};

/// IP addresses of one family, from a first to a last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    first: IpAddr,
    last: IpAddr,
}

/// The text is not an address, range or block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "must be an address, a range such as 192.168.1.200-192.168.1.220, or a block such as 192.168.1.224/28"
)]
pub struct ParseAddressRangeError;

impl AddressRange {
    /// The first address.
    pub fn first(&self) -> IpAddr {
        self.first
    }

    /// The last address.
    pub fn last(&self) -> IpAddr {
        self.last
    }

    /// True if the address is in the range.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.first.is_ipv4() == address.is_ipv4() && (self.first..=self.last).contains(&address)
    }

    /// The number of addresses.
    pub fn count(&self) -> u128 {
        (bits(self.last) - bits(self.first)).saturating_add(1)
    }

    /// All addresses, in order.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + use<> {
        let first = bits(self.first);
        let is_ipv4 = self.first.is_ipv4();
        (0..self.count()).map(move |offset| address(first + offset, is_ipv4))
    }

    fn block(address: IpAddr, prefix: u32) -> Option<Self> {
        let width: u32 = if address.is_ipv4() { 32 } else { 128 };
        let host_bits = width.checked_sub(prefix)?;
        let hosts = 1_u128.checked_shl(host_bits).map_or(u128::MAX, |size| size - 1);
        let first = bits(address);
        (first & hosts == 0).then(|| Self {
            first: address,
            last: self::address(first | hosts, address.is_ipv4()),
        })
    }
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

fn address(bits: u128, is_ipv4: bool) -> IpAddr {
    match u32::try_from(bits) {
        Ok(bits) if is_ipv4 => Ipv4Addr::from_bits(bits).into(),
        _ => Ipv6Addr::from_bits(bits).into(),
    }
}

impl FromStr for AddressRange {
    type Err = ParseAddressRangeError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let ip = |text: &str| text.trim().parse::<IpAddr>().map_err(|_| ParseAddressRangeError);
        if let Some((address, prefix)) = text.split_once('/') {
            let prefix = prefix.parse().map_err(|_| ParseAddressRangeError)?;
            return Self::block(ip(address)?, prefix).ok_or(ParseAddressRangeError);
        }
        let (first, last) = match text.split_once('-') {
            Some((first, last)) => (ip(first)?, ip(last)?),
            None => (ip(text)?, ip(text)?),
        };
        let is_range = first.is_ipv4() == last.is_ipv4() && first <= last;
        is_range
            .then_some(Self { first, last })
            .ok_or(ParseAddressRangeError)
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last {
            return self.first.fmt(f);
        }
        write!(f, "{}-{}", self.first, self.last)
    }
}

impl AddressPoolSpec {
    /// Its ranges, without invalid entries.
    pub fn ranges(&self) -> impl Iterator<Item = AddressRange> {
        self.addresses.iter().filter_map(|entry| entry.parse().ok())
    }

    /// Its ranges of one family.
    pub fn ranges_of(&self, family: IpFamily) -> impl Iterator<Item = AddressRange> {
        self.ranges().filter(move |range| family.has(range.first))
    }

    /// True if the address belongs to the pool.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.ranges().any(|range| range.contains(address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(text: &str) -> AddressRange {
        text.parse().unwrap()
    }

    #[test]
    fn an_entry_is_an_address_a_range_or_a_block() {
        for (text, shown, count) in [
            ("192.168.1.7", "192.168.1.7", 1),
            ("192.168.1.7 - 192.168.1.9", "192.168.1.7-192.168.1.9", 3),
            ("192.168.1.224/28", "192.168.1.224-192.168.1.239", 16),
            ("fd00::/126", "fd00::-fd00::3", 4),
        ] {
            let range = range(text);
            assert_eq!((range.to_string().as_str(), range.count()), (shown, count));
            assert_eq!(range.addresses().last(), Some(range.last()));
        }
        assert_eq!(range("::/0").count(), u128::MAX);
        for bad in [
            "",
            "a",
            "10.0.0.9-10.0.0.1",
            "10.0.0.1-fd00::1",
            "10.0.0.1/24",
            "10.0.0.0/33",
        ] {
            assert!(bad.parse::<AddressRange>().is_err(), "{bad}");
        }
    }

    #[test]
    fn a_range_holds_addresses_of_its_family_alone() {
        let all = range("0.0.0.0/0");
        assert!(all.contains("10.0.0.1".parse().unwrap()));
        assert!(!all.contains("::1".parse().unwrap()));
    }
}
