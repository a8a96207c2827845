//! Packets that rules have logged.

use std::net::SocketAddr;

use crate::{
    Notice, links,
    netlink::{KernelMessage, filter_kind, find, text},
};

/// The netfilter subsystem NFLOG.
pub(super) const LOG: u8 = 4;
const PACKET: u16 = filter_kind(LOG, 0);

pub(super) fn notice(event: Option<&KernelMessage<'_>>) -> Option<Notice> {
    const HEAD: u16 = 9;
    const PREFIX: u16 = 10;
    let event = event.filter(|event| event.kind == PACKET)?;
    let attributes = event.body.get(4..)?;
    let (protocol, from, to) = ends(find(attributes, HEAD)?)?;
    Some(Notice::Logged {
        prefix: find(attributes, PREFIX).map_or_default(text),
        protocol,
        from,
        to,
    })
}

/// Protocol, source and destination of a packet. Protocols without ports have port 0.
fn ends(packet: &[u8]) -> Option<(u8, SocketAddr, SocketAddr)> {
    const WITH_PORTS: [u8; 4] = [6, 17, 132, 136];
    let first = *packet.first()?;
    // The offsets of the protocol and of the source, and the lengths of an address and of the header.
    let (protocol, source, length, header) = match first >> 4 {
        6 => (6, 8, 16, 40),
        _ => (9, 12, 4, usize::from(first & 0xf) * 4),
    };
    let protocol = *packet.get(protocol)?;
    let after_header = packet.get(header..)?;
    let port = |at: usize| match after_header.get(at..at + 2) {
        Some([high, low]) if WITH_PORTS.contains(&protocol) => u16::from_be_bytes([*high, *low]),
        _ => 0,
    };
    let end = |at: usize, port: u16| {
        Some(SocketAddr::new(
            links::address(packet.get(at..at + length)?)?,
            port,
        ))
    };
    Some((protocol, end(source, port(0))?, end(source + length, port(2))?))
}
