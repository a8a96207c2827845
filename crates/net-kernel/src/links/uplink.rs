//! The interface by which the node reaches other nodes.

use std::net::IpAddr;

use super::{LOOPBACK, addresses, link::Link, routes};
use crate::netlink::{NetlinkError, Socket};

/// The interface by which the node reaches other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Uplink {
    pub(crate) index: u32,
    pub(crate) mtu: u32,
}

impl Uplink {
    /// The interface that has the node's address; where none has, as behind NAT, the one by which packets to it leave.
    pub(crate) fn find(socket: &mut Socket, node: IpAddr) -> Result<Option<Self>, NetlinkError> {
        let found = addresses::all(socket)?
            .into_iter()
            .find(|(_, address)| *address == node);
        let index = match found.map(|(index, _)| index) {
            // A node that is disconnected has no route.
            None => routes::device_to(socket, node).unwrap_or_default(),
            index => index,
        };
        let Some(index) = index.filter(|index| *index != LOOPBACK) else {
            return Ok(None);
        };
        Ok(Link::at(socket, index)?.map(|link| Self { index, mtu: link.mtu }))
    }
}
