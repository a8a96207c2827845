//! The section `ipam` of a CNI configuration: `static`, `dhcp`, `host-local` and `whereabouts`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};
use skep_api::Cidr;

use super::{address::Address, fields::Field};

/// Only this many addresses from the start of a range are used, which bounds the search for a free one.
const RANGE_SIZE_MAX: u128 = 4096;
/// The most ranges of a network.
const RANGES_MAX: usize = 8;

/// The addresses of a network. All fields are empty if its interfaces have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ipam {
    /// True if a DHCP server gives the addresses.
    pub is_dhcp: bool,
    /// True if the network or the pod has to state an address.
    pub is_static: bool,
    /// The stated addresses, gateways and routes.
    pub stated: Addressing,
    /// An interface gets one address of each list.
    pub ranges: Vec<Vec<Range>>,
    /// The addresses of the ranges that only a pod which asks for them gets.
    pub excluded: Vec<Cidr>,
}

/// The IP configuration of an interface.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addressing {
    /// The interface's own.
    pub addresses: Vec<Address>,
    /// The routers of their subnets.
    pub gateways: Vec<IpAddr>,
    /// Further destinations.
    pub routes: Vec<StaticRoute>,
}

/// A destination that is reached by the interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaticRoute {
    /// The destination.
    pub to: Cidr,
    /// `None` for the interface's gateway, if it has one; the unspecified address for no router.
    pub via: Option<IpAddr>,
}

/// A part of a subnet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    /// The whole subnet.
    pub subnet: Cidr,
    first: u128,
    last: u128,
}

impl Ipam {
    pub(super) fn of(section: &Field<'_>, warnings: &mut Vec<String>) -> Result<Self, String> {
        let mut ipam = Self::default();
        let name = section.get("type").text()?;
        ipam.is_dhcp = name == "dhcp";
        ipam.is_static = name == "static";
        let known = match name {
            _ if ipam.is_dhcp || !section.is_set() => "",
            "static" => ipam.read_static(section).map(|()| "addresses")?,
            "host-local" => ipam
                .read_host_local(section)
                .map(|()| "ranges subnet rangeStart rangeEnd gateway exclude")?,
            "whereabouts" => ipam
                .read_whereabouts(section)
                .map(|()| "ipRanges range range_start range_end gateway exclude")?,
            _ => {
                return Err(section
                    .get("type")
                    .fault("write static, dhcp, host-local or whereabouts"));
            }
        };
        if ipam.ranges.iter().flatten().count() > RANGES_MAX {
            return Err(section.fault(format!("write at most {RANGES_MAX} ranges")));
        }
        warnings.extend(section.unknown(&format!("type routes {known}")));
        for route in section.get("routes").items()? {
            ipam.read_route(&route, warnings)?;
        }
        Ok(ipam)
    }

    /// True if no pod gets this address of a range unasked.
    pub fn is_reserved(&self, address: IpAddr) -> bool {
        self.stated.gateways.contains(&address) || self.excluded.iter().any(|block| block.contains(address))
    }

    fn read_route(&mut self, route: &Field<'_>, warnings: &mut Vec<String>) -> Result<(), String> {
        let to: Cidr = route.get("dst").required()?;
        let via: Option<IpAddr> = route.get("gw").optional()?;
        if via.is_some_and(|via| via.is_ipv4() != to.address.is_ipv4()) {
            return Err(route
                .get("gw")
                .fault("write an address of the same IP family as dst"));
        }
        warnings.extend(route.unknown("dst gw"));
        if to.prefix == 0 {
            warnings.push(route.fault("is used only for replies, unless a pod asks for `default-route`"));
            self.stated.gateways.splice(..0, via);
        } else {
            self.stated.routes.push(StaticRoute { to, via });
        }
        Ok(())
    }

    fn read_static(&mut self, section: &Field<'_>) -> Result<(), String> {
        for entry in section.get("addresses").items()? {
            let address: Address = entry.get("address").required()?;
            self.stated.addresses.push(address);
            self.stated
                .gateways
                .extend(within(&entry.get("gateway"), address.subnet())?);
        }
        Ok(())
    }

    fn read_host_local(&mut self, section: &Field<'_>) -> Result<(), String> {
        let lists = section.get("ranges").items()?;
        let mut lists: Vec<_> = lists.iter().map(Field::items).collect::<Result<_, _>>()?;
        if lists.is_empty() || section.get("subnet").is_set() {
            lists.insert(0, vec![section.clone()]);
        }
        for list in lists {
            let mut ranges = Vec::new();
            for entry in list {
                let subnet: Cidr = entry.get("subnet").required()?;
                let first = within(&entry.get("rangeStart"), subnet)?;
                let last = within(&entry.get("rangeEnd"), subnet)?;
                let range = Range::new(subnet, first, last).map_err(|problem| entry.fault(problem))?;
                let gateway = within(&entry.get("gateway"), subnet)?;
                self.stated
                    .gateways
                    .push(gateway.unwrap_or(range.address(bits(subnet.address) | 1)));
                ranges.push(range);
            }
            self.ranges.push(ranges);
        }
        self.excluded = section.get("exclude").list()?;
        Ok(())
    }

    fn read_whereabouts(&mut self, section: &Field<'_>) -> Result<(), String> {
        let mut entries = section.get("ipRanges").items()?;
        if entries.is_empty() || section.get("range").is_set() {
            entries.insert(0, section.clone());
        }
        for entry in entries {
            self.ranges.push(vec![Range::of_whereabouts(&entry)?]);
            self.excluded.extend(entry.get("exclude").list::<Cidr>()?);
        }
        self.stated
            .gateways
            .extend(section.get("gateway").optional::<IpAddr>()?);
        Ok(())
    }
}

impl Range {
    /// Each address once, beginning at one that depends on the seed.
    pub fn addresses(self, seed: u64) -> impl Iterator<Item = Address> {
        let size = (self.last - self.first).min(RANGE_SIZE_MAX - 1) + 1;
        (0..size).map(move |step| Address {
            ip: self.address(self.first + (u128::from(seed) + step) % size),
            prefix: self.subnet.prefix,
        })
    }

    /// The last address of a block.
    pub fn end_of(block: Cidr) -> IpAddr {
        let prefix = u32::from(block.prefix);
        match block.address {
            IpAddr::V4(first) => {
                (first | Ipv4Addr::from_bits(u32::MAX.checked_shr(prefix).unwrap_or(0))).into()
            }
            IpAddr::V6(first) => {
                (first | Ipv6Addr::from_bits(u128::MAX.checked_shr(prefix).unwrap_or(0))).into()
            }
        }
    }

    /// Leaves out the first and the last address of the subnet.
    fn new(subnet: Cidr, first: Option<IpAddr>, last: Option<IpAddr>) -> Result<Self, &'static str> {
        let first = first.map_or(0, bits).max(bits(subnet.address).saturating_add(1));
        let last = last
            .map_or(u128::MAX, bits)
            .min(bits(Self::end_of(subnet)).saturating_sub(1));
        (first <= last)
            .then_some(Self { subnet, first, last })
            .ok_or("has no address for a pod: widen the range")
    }

    /// `range` is a subnet, or `FIRST-LAST/PREFIX`.
    fn of_whereabouts(entry: &Field<'_>) -> Result<Self, String> {
        let field = entry.get("range");
        let range = match field.text()?.split_once('-') {
            Some((first, last)) => {
                let invalid = || field.fault("write it like 192.168.1.200-192.168.1.220/24");
                let last: Address = last.parse().map_err(|_| invalid())?;
                let first = first.parse().ok().filter(|first| last.subnet().contains(*first));
                Self::new(last.subnet(), Some(first.ok_or_else(invalid)?), Some(last.ip))
            }
            None => {
                let subnet = field.required()?;
                Self::new(
                    subnet,
                    within(&entry.get("range_start"), subnet)?,
                    within(&entry.get("range_end"), subnet)?,
                )
            }
        };
        range.map_err(|problem| field.fault(problem))
    }

    fn address(self, bits: u128) -> IpAddr {
        match self.subnet.address {
            IpAddr::V4(_) => Ipv4Addr::from_bits(bits as u32).into(),
            IpAddr::V6(_) => Ipv6Addr::from_bits(bits).into(),
        }
    }
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

fn within(field: &Field<'_>, subnet: Cidr) -> Result<Option<IpAddr>, String> {
    match field.optional()? {
        Some(address) if !subnet.contains(address) => {
            Err(field.fault(format!("write an address of {subnet}")))
        }
        address => Ok(address),
    }
}
