//! ICMP echoes (RFC 792) to other nodes. Their kernels answer, whatever their agents do.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;

use crate::arp::checksum;

const REQUEST: u16 = 0x0800;
const REPLY: u16 = 0;

/// The headers of IPv4, without options, and of ICMP.
const HEADERS_BYTES: usize = 28;

/// The reply to an echo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EchoReply {
    /// Its source.
    pub from: Ipv4Addr,
    /// The sequence number of the request.
    pub sequence: u16,
    /// True if the request had data.
    pub is_large: bool,
}

/// A socket for echoes from one address.
#[derive(Debug)]
pub struct Echoes {
    /// A raw socket: Tokio has no type for one, and the calls are the same.
    socket: UdpSocket,
    id: u16,
}

impl Echoes {
    pub(crate) fn open(from: Ipv4Addr, id: u16) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::RAW.nonblocking(), Some(Protocol::ICMPV4))?;
        socket.bind(&SocketAddr::from((from, 0)).into())?;
        Ok(Self {
            socket: UdpSocket::from_std(socket.into())?,
            id,
        })
    }

    /// Sends a request, padded to an IP packet of `bytes`. One that cannot be sent is lost, as in the network.
    ///
    /// Like a pod's packets, it must not be fragmented until a router reports a smaller MTU (`IP_PMTUDISC_WANT`).
    pub fn send(&self, to: Ipv4Addr, sequence: u16, bytes: usize) {
        let target = SocketAddr::from((to, 0)).into();
        let mut request = message(REQUEST, self.id, sequence);
        // Zeros leave the checksum as it is.
        request.resize(request.len() + bytes.saturating_sub(HEADERS_BYTES), 0);
        drop(socket2::SockRef::from(&self.socket).send_to(&request, &target));
    }

    /// Waits for a reply.
    pub async fn reply(&self) -> EchoReply {
        let mut buffer = [0; 128];
        loop {
            // Errors report requests that did not arrive.
            if let Ok((length, from)) = self.socket.recv_from(&mut buffer).await
                && let IpAddr::V4(from) = from.ip()
                && let Some((sequence, is_large)) = parse_reply(&buffer[..length], self.id)
            {
                return EchoReply {
                    from,
                    sequence,
                    is_large,
                };
            }
        }
    }

    /// A request with this identifier, without data.
    pub fn request(id: u16) -> Vec<u8> {
        message(REQUEST, id, 0)
    }

    /// True if an IP packet answers that request.
    pub fn is_reply(packet: &[u8], id: u16) -> bool {
        parse_reply(packet, id) == Some((0, false))
    }
}

fn message(kind: u16, id: u16, sequence: u16) -> Vec<u8> {
    let with = |sum| [kind, sum, id, sequence].map(u16::to_be_bytes).concat();
    with(checksum(&with(0)))
}

/// The sequence number in an IP packet, which may be truncated, and whether it has data.
fn parse_reply(packet: &[u8], id: u16) -> Option<(u16, bool)> {
    let header = usize::from(packet.first()? & 0xf) * 4;
    let (message, data) = packet.get(header..)?.split_first_chunk::<8>()?;
    let word = |at: usize| u16::from_be_bytes([message[at], message[at + 1]]);
    (word(0) == REPLY && word(4) == id).then(|| (word(6), !data.is_empty()))
}
