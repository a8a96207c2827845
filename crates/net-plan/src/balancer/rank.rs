//! The order of preference among the nodes that may announce an address.

use std::net::IpAddr;

use crate::links::hash;

/// The order of the nodes for an address: of those that announce it, the lowest one goes on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    pub(super) is_off_link: bool,
    pub(super) is_stale: bool,
    hash: u64,
    /// The node's name.
    pub(super) node: String,
}

impl Rank {
    /// The rank of an on-link node that has a server.
    pub fn of(node: &str, address: IpAddr) -> Self {
        Self {
            is_off_link: false,
            is_stale: false,
            hash: mixed(hash(format!("{address} {node}").as_bytes())),
            node: node.to_owned(),
        }
    }

    pub(super) fn off_link(self, is_off_link: bool) -> Self {
        Self { is_off_link, ..self }
    }

    pub(super) fn stale(self, is_stale: bool) -> Self {
        Self { is_stale, ..self }
    }
}

/// Spreads the last characters of a text over its whole hash.
fn mixed(hash: u64) -> u64 {
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    hash ^ (hash >> 33)
}
