//! Handles of tables, and the generation of the ruleset.

use nix::errno::Errno;
use skep_net_plan::IpFamily;

use super::family_number;
use crate::netlink::{DUMP, Messages, NFTABLES, NetlinkError, Socket, filter_header, filter_kind, find};

const GET_TABLE: u16 = filter_kind(NFTABLES, 1);
const GET_CHAIN: u16 = filter_kind(NFTABLES, 4);
const GET_RULE: u16 = filter_kind(NFTABLES, 7);
const GET_GENERATION: u16 = filter_kind(NFTABLES, 16);

/// The handle of a table. A table that is created again under the same name has another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Table(u64);

impl Table {
    pub(super) fn find(
        socket: &mut Socket,
        family: IpFamily,
        name: &str,
    ) -> Result<Option<Self>, NetlinkError> {
        const NAME: u16 = 1;
        const HANDLE: u16 = 4;
        let query = || {
            Messages::one(
                GET_TABLE,
                0,
                &filter_header(family_number(family), 0),
                |attributes| {
                    attributes.text(NAME, name);
                },
            )
        };
        let read = |body: &[u8]| {
            let handle = find(body.get(4..)?, HANDLE)?.first_chunk()?;
            Some(Self(u64::from_be_bytes(*handle)))
        };
        match socket.request(query, read) {
            Err(error) if error.errno == Errno::ENOENT => Ok(None),
            found => found.map(|mut found| found.pop()),
        }
    }
}

/// True if the table has the chain.
pub(crate) fn has_chain(
    socket: &mut Socket,
    family: i32,
    table: &str,
    chain: &str,
) -> Result<bool, NetlinkError> {
    const TABLE: u16 = 1;
    const NAME: u16 = 3;
    let query = || {
        Messages::one(GET_CHAIN, 0, &filter_header(family, 0), |attributes| {
            attributes.text(TABLE, table);
            attributes.text(NAME, chain);
        })
    };
    match socket.request(query, |_| Some(())) {
        Err(error) if error.errno == Errno::ENOENT => Ok(false),
        found => found.map(|found| !found.is_empty()),
    }
}

/// The number of rules in all chains of a table.
pub(super) fn count_rules(socket: &mut Socket, family: IpFamily, table: &str) -> Result<usize, NetlinkError> {
    const TABLE: u16 = 1;
    let query = || {
        Messages::one(
            GET_RULE,
            DUMP,
            &filter_header(family_number(family), 0),
            |attributes| {
                attributes.text(TABLE, table);
            },
        )
    };
    Ok(socket.request(query, |_| Some(()))?.len())
}

/// The generation id of the network namespace's ruleset, incremented with each transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Generation(pub(super) u32);

impl Generation {
    pub(super) fn now(socket: &mut Socket) -> Result<Self, NetlinkError> {
        const ID: u16 = 1;
        let query = || Messages::one(GET_GENERATION, 0, &filter_header(0, 0), |_| {});
        let read = |body: &[u8]| {
            let id = find(body.get(4..)?, ID)?.first_chunk()?;
            Some(Self(u32::from_be_bytes(*id)))
        };
        socket
            .request(query, read)?
            .pop()
            .ok_or(NetlinkError::from(Errno::ENODATA))
    }

    /// The next generation. The kernel skips 0.
    pub(super) fn next(self) -> Self {
        Self(self.0.wrapping_add(1).max(1))
    }
}
