//! Reads the machine's network interfaces and routes.

use std::{
    collections::BTreeMap,
    fs,
    net::{IpAddr, Ipv6Addr, UdpSocket},
};

use nix::{
    ifaddrs::{InterfaceAddress, getifaddrs},
    net::if_::InterfaceFlags,
};

/// The interfaces that are up.
#[derive(Debug, Default)]
pub(super) struct Interfaces {
    /// The primary address of an interface comes before its others.
    pub(super) addresses: Vec<Local>,
    /// The name of the default route's interface.
    pub(super) default_route: Option<String>,
    macs: BTreeMap<String, [u8; 6]>,
}

/// An address of this machine.
#[derive(Debug)]
pub(super) struct Local {
    pub(super) interface: String,
    pub(super) address: IpAddr,
    /// The length of an IPv4 subnet's prefix.
    pub(super) prefix: u32,
    pub(super) has_carrier: bool,
    /// False for an IPv6 address that is link-local, temporary, deprecated or not yet usable.
    pub(super) is_lasting: bool,
}

impl Interfaces {
    /// `None` if the kernel does not answer, as for lack of file descriptors.
    pub(super) fn read() -> Option<Self> {
        let routes = fs::read_to_string("/proc/net/route").unwrap_or_default();
        let mut all = Self {
            default_route: default_interface(&routes).map(str::to_owned),
            ..Self::default()
        };
        let lasting = lasting_addresses(&fs::read_to_string("/proc/net/if_inet6").unwrap_or_default());
        let found = getifaddrs().ok()?;
        for found in found.filter(|found| found.flags.contains(InterfaceFlags::IFF_UP)) {
            all.addresses.extend(Local::of(&found, &lasting));
            let mac = found.address.and_then(|address| address.as_link_addr()?.addr());
            all.macs.extend(mac.map(|mac| (found.interface_name, mac)));
        }
        Some(all)
    }

    /// The lowest lasting IPv6 address of an interface.
    pub(super) fn lasting_ipv6(&self, interface: &str) -> Option<Ipv6Addr> {
        let own = self.addresses.iter().filter_map(|local| match local.address {
            IpAddr::V6(address) if local.is_lasting && local.interface == interface => Some(address),
            _ => None,
        });
        own.min()
    }

    /// The MAC address of an interface.
    pub(super) fn mac(&self, interface: &str) -> Option<String> {
        let bytes = self.macs.get(interface).filter(|bytes| **bytes != [0; 6])?;
        Some(bytes.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

impl Local {
    /// True if an IPv4 address is in this one's subnet.
    pub(super) fn contains(&self, other: IpAddr) -> bool {
        matches!((self.address, other), (IpAddr::V4(own), IpAddr::V4(other))
            if (own.to_bits() ^ other.to_bits()).leading_zeros() >= self.prefix)
    }

    fn of(found: &InterfaceAddress, lasting: &[Ipv6Addr]) -> Option<Self> {
        let address = found.address?;
        let v4 = address.as_sockaddr_in().map(|address| IpAddr::V4(address.ip()));
        let v6 = address.as_sockaddr_in6().map(nix::sys::socket::SockaddrIn6::ip);
        let mask = found.netmask.and_then(|mask| Some(mask.as_sockaddr_in()?.ip()));
        Some(Self {
            // An address with a label, such as `eth0:1`, is listed under that.
            interface: found.interface_name.split(':').next()?.to_owned(),
            address: v4.or(v6.map(IpAddr::V6))?,
            is_lasting: v6.is_none_or(|address| lasting.contains(&address)),
            prefix: mask.map_or(0, |mask| mask.to_bits().count_ones()),
            has_carrier: found.flags.contains(InterfaceFlags::IFF_RUNNING),
        })
    }
}

/// The source address of the route to a machine. Connecting a UDP socket sends nothing.
pub(super) fn source_for(machine: IpAddr) -> Option<IpAddr> {
    const DISCARD: u16 = 9;
    let any = skep_api::IpFamily::of(machine).unspecified();
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((machine, DISCARD)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// The lasting global addresses, from the text of `/proc/net/if_inet6`.
fn lasting_addresses(table: &str) -> Vec<Ipv6Addr> {
    /// Temporary, failed the check for duplicates, deprecated, tentative.
    const UNFIT: u32 = 0x01 | 0x08 | 0x20 | 0x40;
    let address = |line: &str| match Vec::from_iter(line.split_whitespace())[..] {
        [address, _, _, "00", flags, _] if u32::from_str_radix(flags, 16).ok()? & UNFIT == 0 => {
            u128::from_str_radix(address, 16).ok().map(Ipv6Addr::from_bits)
        }
        _ => None,
    };
    table.lines().filter_map(address).collect()
}

/// The interface of the default route with the lowest metric, from `/proc/net/route`.
fn default_interface(routes: &str) -> Option<&str> {
    let defaults = routes.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let is_default = *fields.get(1)? == "00000000" && *fields.get(7)? == "00000000";
        is_default.then_some((fields.get(6)?.parse::<u32>().ok()?, *fields.first()?))
    });
    defaults.min().map(|(_, interface)| interface)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_route_with_the_lowest_metric_wins() {
        let routes = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n\
            eth0\t00000000\t0102A8C0\t0003\t0\t0\t100\t00000000\t0\t0\t0\n\
            wlan0\t00000000\t0102A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0\n\
            docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n";
        assert_eq!(default_interface(routes), Some("eth0"));
        assert_eq!(default_interface(""), None);
    }

    #[test]
    fn the_node_has_neither_a_temporary_nor_a_link_local_address() {
        let table = "20010db8000000000000000000000001 02 40 00 01     eth0\n\
                     fe800000000000000000000000000001 02 40 20 80     eth0\n\
                     20010db8000000000000000000000003 02 40 00 00     eth0\n\
                     20010db8000000000000000000000002 03 40 00 80     eth1\n";
        let lasting = Vec::from_iter(lasting_addresses(table).iter().map(ToString::to_string));
        assert!(lasting.contains(&"2001:db8::3".to_owned()));
        assert!(
            !lasting.iter().any(|address| address.ends_with("::1")),
            "{lasting:?}"
        );
    }
}
