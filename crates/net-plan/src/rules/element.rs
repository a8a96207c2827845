//! Elements of sets and maps: keys, data and verdicts.

use std::net::IpAddr;

use super::Name;

/// A property of a packet that rules compare and sets are keyed by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Field {
    /// The source address.
    Source,
    /// The destination address.
    Destination,
    /// The IP protocol number.
    Protocol,
    /// The destination port.
    Port,
    /// The input interface.
    InInterface,
    /// The output interface.
    OutInterface,
    /// A random number below this one, drawn for each packet.
    Random(u32),
}

/// The value of a [`Field`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    /// Of a source or destination.
    Address(IpAddr),
    /// Of a protocol.
    Protocol(u8),
    /// Of a port.
    Port(u16),
    /// Of an interface: its name.
    Interface(Name),
    /// Of a random number.
    Number(u32),
}

/// The key of an element, one value for each field of its set.
pub type Key = Vec<Value>;

/// An element of a set or map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Element {
    /// Its key.
    pub key: Key,
    /// The data; maps only.
    pub data: Option<Data>,
}

/// Data of a map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Data {
    /// A verdict.
    Verdict(Verdict),
    /// An address and a port.
    Target(IpAddr, u16),
}

/// A verdict on a packet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Ends this base chain; later chains, also those of other programs, may still drop the packet.
    Accept,
    /// The packet is dropped.
    Drop,
    /// Continues in another chain, and returns at its end.
    Jump(Name),
    /// Continues in another chain without returning.
    Goto(Name),
}
