//! Reads the clients with session affinity, so that they survive a replacement of all rules.

use std::time::Duration;

use nix::errno::Errno;
use skep_net_plan::IpFamily;

use super::family_number;
use crate::netlink::{
    DUMP, Messages, NFTABLES, NetlinkError, Socket, attributes, filter_header, filter_kind, find,
};

const GET_ELEMENTS: u16 = filter_kind(NFTABLES, 13);

/// An element that a rule has added to a set.
pub(super) struct AffinityEntry {
    pub(super) key: Vec<u8>,
    /// The remaining timeout.
    pub(super) left: Duration,
}

/// The elements of a set with a timeout; empty if the set does not exist.
pub(super) fn read(
    socket: &mut Socket,
    family: IpFamily,
    table: &str,
    set: &str,
) -> Result<Vec<AffinityEntry>, NetlinkError> {
    const TABLE: u16 = 1;
    const SET: u16 = 2;
    const ELEMENTS: u16 = 3;
    let query = || {
        Messages::one(
            GET_ELEMENTS,
            DUMP,
            &filter_header(family_number(family), 0),
            |attributes| {
                attributes.text(TABLE, table);
                attributes.text(SET, set);
            },
        )
    };
    let read = |body: &[u8]| {
        let elements = attributes(find(body.get(4..)?, ELEMENTS)?);
        Some(
            elements
                .filter_map(|(_, element)| parse(element))
                .collect::<Vec<_>>(),
        )
    };
    match socket.request(query, read) {
        Err(error) if error.errno == Errno::ENOENT => Ok(Vec::new()),
        found => Ok(found?.into_iter().flatten().collect()),
    }
}

fn parse(element: &[u8]) -> Option<AffinityEntry> {
    const KEY: u16 = 1;
    const VALUE: u16 = 1;
    const MILLISECONDS_LEFT: u16 = 5;
    let left = find(element, MILLISECONDS_LEFT)?.first_chunk()?;
    Some(AffinityEntry {
        key: find(find(element, KEY)?, VALUE)?.to_vec(),
        left: Duration::from_millis(u64::from_be_bytes(*left)),
    })
}
