//! The node's Ethernet interfaces: their addresses, and whether they receive anything.

use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use nix::{
    ifaddrs::{InterfaceAddress, getifaddrs},
    net::if_::InterfaceFlags,
    sys::socket::LinkAddr,
};
use skep_net_plan::{Cidr, links::Mac};

/// An Ethernet interface of the node.
#[derive(Clone, Copy, Debug)]
pub struct Ethernet {
    pub(super) link: LinkAddr,
    /// Its hardware address.
    pub mac: Mac,
    /// Its address, from which it asks for others.
    pub address: IpAddr,
}

impl Ethernet {
    /// The interface on whose network an address is; the one that has the node's address if there is none.
    ///
    /// # Errors
    /// If the interfaces cannot be listed.
    pub fn find(wanted: IpAddr, node: IpAddr) -> io::Result<Option<Self>> {
        let all: Vec<InterfaceAddress> = getifaddrs()?.collect();
        let addresses = all.iter().filter_map(|entry| Some((subnet(entry)?, entry)));
        let suitable = addresses.filter(|((address, block), _)| {
            *address == node
                || block.prefix < if wanted.is_ipv4() { 32 } else { 128 } && block.contains(wanted)
        });
        // That of the smallest subnet with the address; the node's address counts as the largest one.
        let best = suitable.max_by_key(
            |((_, block), _)| {
                if block.contains(wanted) { block.prefix } else { 0 }
            },
        );
        Ok(best.and_then(|((address, _), entry)| {
            let link = link_of(&all, &entry.interface_name)?;
            let mac = link.addr().filter(|mac| *mac != [0; 6])?;
            Some(Self { link, mac, address })
        }))
    }

    /// The interface of this name in the network namespace of the calling thread, without an address.
    pub(crate) fn named(name: &str) -> io::Result<Self> {
        let all: Vec<InterfaceAddress> = getifaddrs()?.collect();
        let link = link_of(&all, name).ok_or(io::ErrorKind::NotFound)?;
        let mac = link.addr().ok_or(io::ErrorKind::Unsupported)?;
        Ok(Self {
            link,
            mac,
            address: Ipv4Addr::UNSPECIFIED.into(),
        })
    }

    /// The index of the interface.
    pub fn index(&self) -> usize {
        self.link.ifindex()
    }

    /// The number of packets that it has received.
    ///
    /// # Errors
    /// If the interface has gone.
    pub fn received(&self) -> io::Result<u64> {
        let name = nix::net::if_::if_indextoname(u32::try_from(self.index()).unwrap_or(0))?;
        let name = name.to_string_lossy().into_owned();
        let counters = fs::read_to_string("/proc/thread-self/net/dev")?;
        received(&counters, &name).ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))
    }
}

/// The subnets of the interfaces that have a carrier, without those of a single address.
///
/// # Errors
/// If the interfaces cannot be listed.
pub fn connected_subnets() -> io::Result<Vec<Cidr>> {
    let running = getifaddrs()?.filter(|entry| entry.flags.contains(InterfaceFlags::IFF_RUNNING));
    let subnets = running
        .filter_map(|entry| subnet(&entry))
        .filter(|(address, block)| block.prefix < if address.is_ipv4() { 32 } else { 128 });
    Ok(subnets.map(|(_, block)| block).collect())
}

/// The routers of the default routes, at most one for each family.
pub fn gateways() -> impl Iterator<Item = IpAddr> {
    let read = |table| fs::read_to_string(format!("/proc/thread-self/net/{table}")).unwrap_or_default();
    let ipv4 = default_gateway(&read("route")).map(IpAddr::V4);
    ipv4.into_iter()
        .chain(default_ipv6_gateway(&read("ipv6_route")).map(IpAddr::V6))
}

/// The prefix length is the second column, the router the fifth.
fn default_ipv6_gateway(routes: &str) -> Option<Ipv6Addr> {
    let router = |line: &str| match Vec::from_iter(line.split_whitespace())[..] {
        [_, "00", _, _, router, ..] => u128::from_str_radix(router, 16)
            .ok()
            .filter(|router| *router != 0),
        _ => None,
    };
    routes.lines().find_map(router).map(Ipv6Addr::from_bits)
}

/// An address of an interface that is up, with its subnet.
fn subnet(entry: &InterfaceAddress) -> Option<(IpAddr, Cidr)> {
    let is_up = entry.flags.contains(InterfaceFlags::IFF_UP);
    let is_usable = is_up && !entry.flags.contains(InterfaceFlags::IFF_LOOPBACK);
    let address = entry.address.filter(|_| is_usable)?;
    let mask = entry.netmask?;
    let (address, prefix) = match (address.as_sockaddr_in(), address.as_sockaddr_in6()) {
        (Some(own), _) => (
            own.ip().into(),
            mask.as_sockaddr_in()?.ip().to_bits().count_ones(),
        ),
        (_, own) => (
            own?.ip().into(),
            mask.as_sockaddr_in6()?.ip().to_bits().count_ones(),
        ),
    };
    Some((address, Cidr::new(address, prefix as u8)?))
}

fn link_of(all: &[InterfaceAddress], name: &str) -> Option<LinkAddr> {
    let mut of_interface = all.iter().filter(|entry| entry.interface_name == name);
    of_interface.find_map(|entry| entry.address?.as_link_addr().copied())
}

/// The packets in the columns after the interface's name.
fn received(counters: &str, name: &str) -> Option<u64> {
    let mut lines = counters.lines();
    let counts = lines.find_map(|line| line.trim_start().strip_prefix(name)?.strip_prefix(':'))?;
    counts.split_whitespace().nth(1)?.parse().ok()
}

/// The router is the third column, in the byte order of the machine.
fn default_gateway(routes: &str) -> Option<Ipv4Addr> {
    let mut routes = routes
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>());
    let default =
        routes.find(|fields| fields.get(1) == Some(&"00000000") && fields.get(2) != Some(&"00000000"))?;
    let router = u32::from_str_radix(default.get(2)?, 16).ok()?;
    Some(Ipv4Addr::from(router.to_ne_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_tables_are_read() {
        let counters = "Inter-|   Receive                |  Transmit\n face |bytes    packets errs |bytes\n\
            \x20   lo: 100 1 0\n  eth0: 5000 42 0\n eth01:7 9 0\n";
        assert_eq!(received(counters, "eth0"), Some(42));
        assert_eq!(received(counters, "eth01"), Some(9));
        assert_eq!(received(counters, "eth"), None);
        let routes = "Iface\tDestination\tGateway\tFlags\neth0\t0000A8C0\t00000000\t0001\neth0\t00000000\t0100A8C0\t0003\n";
        let expected = if cfg!(target_endian = "little") {
            [192, 168, 0, 1]
        } else {
            [1, 0, 168, 192]
        };
        assert_eq!(default_gateway(routes), Some(expected.into()));
    }
}
