//! Reads and changes interfaces, addresses, routes and neighbours (rtnetlink).

pub(crate) mod addresses;
mod kinds;
mod link;
pub(crate) mod networks;
mod offload;
pub(crate) mod peers;
pub(crate) mod pods;
mod requests;
pub(crate) mod returned_blocks;
pub(crate) mod routes;
pub(crate) mod second;
mod support;
mod uplink;
mod vxlan;
pub(crate) mod wireguard;

use std::net::IpAddr;

pub(crate) use kinds::Kind;
pub(crate) use link::Link;
use nix::sys::socket::SockProtocol;
pub(crate) use requests::set_address;
pub(crate) use routes::{Route, set_route};
use skep_net_plan::{Cidr, links::Mac};
pub(crate) use uplink::Uplink;

use crate::{
    Error,
    error::OperationContext,
    netlink::{NetlinkError, Socket},
};

/// The loopback interface of every network namespace.
pub(crate) const LOOPBACK: u32 = 1;

/// Opens an rtnetlink socket.
pub(crate) fn socket() -> Result<Socket, Error> {
    Socket::open(SockProtocol::NetlinkRoute).doing("open a netlink socket")
}

/// True while any owner has routes.
pub(crate) fn has_owners() -> Result<bool, Error> {
    let routes = routes::all(&mut socket()?).doing("list the routes")?;
    Ok(!routes.is_empty())
}

/// An address as a /32 or /128 block.
pub(crate) fn host(address: IpAddr) -> Cidr {
    let prefix = if address.is_ipv4() { 32 } else { 128 };
    Cidr { address, prefix }
}

/// A locally administered MAC address: a prefix, and the last four bytes of an IP address.
pub(crate) fn mac(kind: [u8; 2], address: IpAddr) -> Mac {
    let [.., a, b, c, d] = match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    };
    [kind[0], kind[1], a, b, c, d]
}

pub(crate) fn family(address: IpAddr) -> u8 {
    let family = if address.is_ipv4() {
        libc::AF_INET
    } else {
        libc::AF_INET6
    };
    family as u8
}

pub(crate) fn bytes(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

/// The address of either family with these bytes.
pub(crate) fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// Treats "not found" errors as success.
pub(crate) fn ignore_not_found(result: Result<(), NetlinkError>) -> Result<(), NetlinkError> {
    use nix::errno::Errno::{EADDRNOTAVAIL, ENODEV, ENOENT, ESRCH};
    match result {
        Err(error) if [EADDRNOTAVAIL, ENODEV, ENOENT, ESRCH].contains(&error.errno) => Ok(()),
        result => result,
    }
}
