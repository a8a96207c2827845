//! DNS records as data.

use std::{fmt, net::IpAddr};

/// A DNS record of the class IN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The name it belongs to, without a final dot.
    pub name: String,
    /// The TTL in seconds.
    pub ttl: u32,
    /// The record data.
    pub data: Data,
}

/// Record data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Data {
    /// A or AAAA: an address.
    Address(IpAddr),
    /// CNAME: the name that it is an alias of.
    Alias(String),
    /// PTR: the name of an address.
    Pointer(String),
    /// SRV: where a service is reached.
    Srv {
        /// The port.
        port: u16,
        /// The host's name.
        host: String,
    },
    /// TXT, at most 255 bytes.
    Text(&'static str),
}

/// A record type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordType {
    /// IPv4 addresses.
    A,
    /// An alias.
    Cname,
    /// The name of an address.
    Ptr,
    /// Text.
    Txt,
    /// IPv6 addresses.
    Aaaa,
    /// Host and port of a service.
    Srv,
    /// All types.
    Any,
    /// Any other type, by its number.
    Other(u16),
}

impl Data {
    /// The type of a record that holds this.
    pub fn record_type(&self) -> RecordType {
        match self {
            Self::Address(IpAddr::V4(_)) => RecordType::A,
            Self::Address(IpAddr::V6(_)) => RecordType::Aaaa,
            Self::Alias(_) => RecordType::Cname,
            Self::Pointer(_) => RecordType::Ptr,
            Self::Srv { .. } => RecordType::Srv,
            Self::Text(_) => RecordType::Txt,
        }
    }
}

impl RecordType {
    /// Its number in DNS messages.
    pub fn number(self) -> u16 {
        match self {
            Self::A => 1,
            Self::Cname => 5,
            Self::Ptr => 12,
            Self::Txt => 16,
            Self::Aaaa => 28,
            Self::Srv => 33,
            Self::Any => 255,
            Self::Other(number) => number,
        }
    }
}

impl From<u16> for RecordType {
    fn from(number: u16) -> Self {
        match number {
            1 => Self::A,
            5 => Self::Cname,
            12 => Self::Ptr,
            16 => Self::Txt,
            28 => Self::Aaaa,
            33 => Self::Srv,
            255 => Self::Any,
            other => Self::Other(other),
        }
    }
}

/// As in a zone file, without the name.
impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address @ IpAddr::V4(_)) => write!(f, "A {address}"),
            Self::Address(address @ IpAddr::V6(_)) => write!(f, "AAAA {address}"),
            Self::Alias(target) => write!(f, "CNAME {target}"),
            Self::Pointer(name) => write!(f, "PTR {name}"),
            Self::Srv { port, host } => write!(f, "SRV {port} {host}"),
            Self::Text(text) => write!(f, "TXT \"{text}\""),
        }
    }
}
