//! The networks that the machine itself is on.

use std::net::Ipv4Addr;

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use skep_net_plan::{Cidr, links::INTERFACE_PREFIX};

use crate::{Error, error::OperationContext};

/// Name prefixes of the interfaces of clusters and engines.
const VIRTUAL: [&str; 3] = [INTERFACE_PREFIX, "docker", "br-"];

/// The IPv4 networks, each with the name of its interface.
pub(crate) fn all() -> Result<Vec<(String, Cidr)>, Error> {
    let addresses = getifaddrs().doing("list the machine's addresses")?;
    Ok(addresses
        .filter_map(network)
        .filter(|(name, _)| !is_virtual(name))
        .collect())
}

/// True for loopback, and for the interfaces of clusters and engines.
pub(crate) fn is_virtual(name: &str) -> bool {
    name == "lo" || VIRTUAL.iter().any(|prefix| name.starts_with(prefix))
}

fn network(interface: InterfaceAddress) -> Option<(String, Cidr)> {
    let address: Ipv4Addr = interface.address?.as_sockaddr_in()?.ip();
    let mask: Ipv4Addr = interface.netmask?.as_sockaddr_in()?.ip();
    let block = Cidr {
        address: (address & mask).into(),
        prefix: mask.to_bits().leading_ones() as u8,
    };
    Some((interface.interface_name, block))
}
