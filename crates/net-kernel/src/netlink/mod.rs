//! Netlink: messages of a header, a fixed part and attributes, which the kernel acts on and answers.

mod answer;
mod attribute;
mod filter;
mod generic;
mod messages;
mod refusal;
mod socket;

pub(crate) use answer::{Answer, answers};
pub(crate) use attribute::{attributes, find, text, u32_of};
pub(crate) use filter::{NFTABLES, filter_header, filter_kind};
pub(crate) use generic::open_family;
pub(crate) use messages::{APPEND, Attributes, CREATE, DUMP, EXCLUSIVE, Messages, REPLACE};
pub(crate) use refusal::Refusal;
pub(crate) use socket::Socket;
