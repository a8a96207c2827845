//! Encoding of DNS messages (RFC 1035, 6891). Answers of other name servers are relayed unchanged, and truncated if they are too
//! long: a message stays valid without its last records, as compressed names refer only to earlier ones.

pub(crate) mod message;
mod name;
mod query;
mod record;
mod relay;
pub(crate) mod reply;

pub(crate) use name::{read as read_name, write as write_name};
pub(crate) use query::{Query, Unanswerable};
pub(crate) use relay::{Relayed, answers, is_malformed, is_truncated};

/// The length of the header.
pub(crate) const HEADER: usize = 12;

/// The class IN.
pub(crate) const CLASS_IN: u16 = 1;

/// The record type OPT (EDNS).
const OPT: u16 = 41;

/// The length of an OPT record without options.
const OPT_LENGTH: usize = 11;

/// The UDP message size that we announce: it fits into one packet on any path.
pub(crate) const UDP_SIZE: u16 = 1232;

/// The bits of the third byte of a message.
pub(crate) mod flags {
    pub(crate) const RESPONSE: u8 = 0x80;
    pub(super) const OPCODE: u8 = 0x78;
    /// The opcode of dynamic updates.
    pub(super) const UPDATE: u8 = 5 << 3;
    pub(super) const AUTHORITATIVE: u8 = 0x04;
    pub(crate) const TRUNCATED: u8 = 0x02;
    pub(crate) const RECURSION_DESIRED: u8 = 0x01;
}

/// The bits of the fourth byte.
pub(crate) mod more_flags {
    pub(super) const RECURSION_AVAILABLE: u8 = 0x80;
    /// The AD bit: the answer is authenticated, or the query requests that information.
    pub(crate) const AUTHENTIC: u8 = 0x20;
    /// The client checks signatures itself.
    pub(crate) const CHECKING_DISABLED: u8 = 0x10;
    pub(super) const CODE: u8 = 0x0f;
}

/// A response code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    /// NOERROR
    Ok = 0,
    /// FORMERR
    Malformed = 1,
    /// SERVFAIL
    Failed = 2,
    /// NXDOMAIN
    Missing = 3,
    /// NOTIMP
    NotImplemented = 4,
    /// REFUSED
    Refused = 5,
    /// BADVERS, of which the header has the last four bits
    BadVersion = 16,
}

/// The big-endian number at `at`.
fn number(message: &[u8], at: usize) -> Option<u16> {
    message
        .get(at..at + 2)
        .map(|bytes| u16::from_be_bytes([bytes[0], bytes[1]]))
}

#[cfg(test)]
mod tests;
