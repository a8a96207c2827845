//! Lists and finds interfaces.

use nix::errno::Errno;

use super::requests::link;
use crate::netlink::{Attributes, DUMP, Messages, NetlinkError, Socket, find, text, u32_of};

const GET_LINK: u16 = 18;
const NAME: u16 = 3;
const MTU: u16 = 4;
const LINK: u16 = 5;
const ALIAS: u16 = 20;
const FILTER: u16 = 29;
const UP: u32 = 1;
const LOWER_UP: u32 = 1 << 16;
const WITHOUT_STATISTICS: u32 = 1 << 3;

/// A network interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Link {
    pub(crate) index: u32,
    pub(crate) name: String,
    pub(crate) mtu: u32,
    /// The index of a veth's peer in its own namespace; for others, the interface's own index.
    pub(crate) peer: u32,
    pub(crate) is_up: bool,
    pub(crate) has_carrier: bool,
    /// The alias, which records what the interface is for.
    pub(crate) alias: String,
}

impl Link {
    pub(crate) fn find(socket: &mut Socket, name: &str) -> Result<Option<Self>, NetlinkError> {
        Self::one(socket, 0, |attributes| attributes.text(NAME, name))
    }

    pub(crate) fn at(socket: &mut Socket, index: u32) -> Result<Option<Self>, NetlinkError> {
        Self::one(socket, index, |_| {})
    }

    pub(crate) fn all(socket: &mut Socket) -> Result<Vec<Self>, NetlinkError> {
        let query = || {
            Messages::one(GET_LINK, DUMP, &link(0, 0), |attributes| {
                attributes.number(FILTER, WITHOUT_STATISTICS);
            })
        };
        socket.request(query, Self::parse)
    }

    fn one(
        socket: &mut Socket,
        index: u32,
        which: impl Fn(&mut Attributes<'_>),
    ) -> Result<Option<Self>, NetlinkError> {
        match socket.request(
            || Messages::one(GET_LINK, 0, &link(index, 0), &which),
            Self::parse,
        ) {
            Err(error) if error.errno == Errno::ENODEV => Ok(None),
            found => found.map(|mut found| found.pop()),
        }
    }

    /// Reads a message about a link.
    pub(crate) fn parse(body: &[u8]) -> Option<Self> {
        let (fixed, attributes) = body.split_at_checked(16)?;
        let index = u32_of(&fixed[4..])?;
        Some(Self {
            index,
            name: text(find(attributes, NAME)?),
            mtu: find(attributes, MTU).and_then(u32_of).unwrap_or_default(),
            peer: find(attributes, LINK).and_then(u32_of).unwrap_or(index),
            is_up: u32_of(&fixed[8..])? & UP != 0,
            has_carrier: u32_of(&fixed[8..])? & LOWER_UP != 0,
            alias: find(attributes, ALIAS).map_or_default(text),
        })
    }
}
