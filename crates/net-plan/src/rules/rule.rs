//! Rules: sequences of matches and statements.

use std::net::IpAddr;

use skep_api::Cidr;

use super::{Field, Name, Value, Verdict};

/// Matches and statements, evaluated in order until a match fails or a verdict is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rule(pub Vec<Step>);

/// A match or statement of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Matches a field against a value.
    Test(Field, Test),
    /// Matches if the concatenated fields are in a set.
    In {
        /// In the order of the set's keys.
        key: Vec<Field>,
        /// The set.
        set: Name,
    },
    /// Looks the fields up in a verdict map; continues if they are not in it.
    Verdicts {
        /// In the order of the map's keys.
        key: Vec<Field>,
        /// The map.
        map: Name,
    },
    /// Matches packets of connections in one of these states.
    State(&'static [ConnectionState]),
    /// Matches connections with destination NAT.
    Redirected,
    /// Matches if the source is an address of the node.
    FromNode,
    /// Matches if the destination is an address of the node.
    ToNode,
    /// Matches the first packet of a TCP handshake; only after a match for TCP.
    Syn,
    /// Matches VXLAN packets with this network identifier; only after a match for UDP.
    Vxlan(u32),
    /// Matches packets of sockets with this mark.
    Marked(u32),
    /// Matches up to a rate limit.
    Limit {
        /// Packets a minute.
        per_minute: u32,
        /// Packets at once.
        burst: u32,
    },
    /// Counts packets and bytes.
    Count,
    /// Adds the source to a set, or renews its timeout.
    Remember(Name),
    /// Logs the packet to the data plane, with a prefix of at most 127 characters.
    Log(String),
    /// Destination NAT. If the map has no entry, the next rule is evaluated.
    Redirect(Target),
    /// Source NAT to the address of the output interface, with a random port.
    Masquerade,
    /// Source NAT to this address, with a random port.
    Source(IpAddr),
    /// Source NAT to the address whose octets are the bytes of the packet's mark; for IPv6, after the first 96 bits of this one.
    SourceFromMark(Option<std::net::Ipv6Addr>),
    /// Matches a protocol and a port, and replaces the port.
    RewritePort(PortRewrite),
    /// Rejects with a TCP reset; only after a match for TCP.
    Reset,
    /// Rejects with ICMP port unreachable.
    Unreachable,
    /// Ends the rule with a verdict.
    Verdict(Verdict),
}

/// The right side of a comparison with a [`Field`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Test {
    /// The same.
    Is(Value),
    /// In this block of addresses.
    Within(Cidr),
    /// In none of its addresses.
    Outside(Cidr),
    /// From the first to the last, inclusive.
    Between(Value, Value),
    /// An interface whose name begins like this.
    Prefix(&'static str),
}

/// The state of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionState {
    /// Packets have been seen in both directions.
    Established,
    /// Belongs to another connection, such as an error message.
    Related,
    /// Belongs to none.
    Invalid,
}

/// The target of destination NAT.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// There; only after a test for the protocol.
    One(IpAddr, u16),
    /// To this address, with the same protocol and port.
    Address(IpAddr),
    /// Where a map leads the fields to.
    Mapped {
        /// In the order of the map's keys.
        key: Vec<Field>,
        /// The map.
        map: Name,
    },
}

/// A change of a port in single packets, without connection tracking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortRewrite {
    /// False for UDP.
    pub is_tcp: bool,
    /// False for the destination port.
    pub is_source: bool,
    /// The port to match.
    pub from: u16,
    /// The port to write.
    pub to: u16,
}
