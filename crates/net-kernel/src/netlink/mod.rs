//! Netlink: messages of a header, a fixed part and attributes, which the kernel acts on and answers.

mod attribute;
mod error;
mod filter;
mod generic;
mod messages;
mod received;
mod socket;

pub(crate) use attribute::{attributes, find, text, u32_of};
pub(crate) use error::NetlinkError;
pub(crate) use filter::{NFTABLES, filter_header, filter_kind};
pub(crate) use generic::open_family;
pub(crate) use messages::{APPEND, Attributes, CREATE, DUMP, EXCLUSIVE, Messages, REPLACE};
pub(crate) use received::{KernelMessage, parse_messages};
pub(crate) use socket::Socket;
