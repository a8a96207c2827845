//! IP addresses of the node's interfaces.

use std::net::IpAddr;

use skep_net_plan::Cidr;

use super::{LOOPBACK, address, ignore_not_found, requests::unset_address};
use crate::netlink::{DUMP, Messages, NetlinkError, Socket, find, u32_of};

const GET_ADDRESS: u16 = 22;
/// Stands for the local address unless the interface has a peer; IPv6 states no other.
const ADDRESS: u16 = 1;
const LOCAL: u16 = 2;

/// All addresses, each with the index of its interface.
pub(crate) fn all(socket: &mut Socket) -> Result<Vec<(u32, IpAddr)>, NetlinkError> {
    socket.request(|| Messages::one(GET_ADDRESS, DUMP, &[0; 8], |_| {}), parse)
}

/// Reads a message about an address.
pub(crate) fn parse(body: &[u8]) -> Option<(u32, IpAddr)> {
    let (fixed, attributes) = body.split_at_checked(8)?;
    Some((
        u32_of(&fixed[4..])?,
        address(find(attributes, LOCAL).or_else(|| find(attributes, ADDRESS))?)?,
    ))
}

/// Removes loopback addresses within `blocks`, except those within `others`.
pub(super) fn remove(socket: &mut Socket, blocks: &[Cidr], others: &[Cidr]) -> Result<(), NetlinkError> {
    let within = |blocks: &[Cidr], address| blocks.iter().any(|block| block.contains(address));
    for (device, address) in all(socket)? {
        if device == LOOPBACK && within(blocks, address) && !within(others, address) {
            let mut messages = Messages::default();
            unset_address(&mut messages, LOOPBACK, address);
            ignore_not_found(socket.execute(messages))?;
        }
    }
    Ok(())
}
