//! ICMP echoes (RFC 792) to other nodes. Their kernels answer, whatever their agents do.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;

const REQUEST: u16 = 0x0800;
const REPLY: u16 = 0;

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

    /// Sends a request. One that cannot be sent is lost, as in the network.
    pub fn send(&self, to: Ipv4Addr) {
        let target = SocketAddr::from((to, 0)).into();
        drop(socket2::SockRef::from(&self.socket).send_to(&Self::request(self.id), &target));
    }

    /// Waits for a reply; returns its source.
    pub async fn reply(&self) -> Ipv4Addr {
        let mut buffer = [0; 128];
        loop {
            // Errors report requests that did not arrive.
            if let Ok((length, from)) = self.socket.recv_from(&mut buffer).await
                && let IpAddr::V4(from) = from.ip()
                && Self::is_reply(&buffer[..length], self.id)
            {
                return from;
            }
        }
    }

    /// A request with this identifier, without data.
    pub fn request(id: u16) -> Vec<u8> {
        message(REQUEST, id)
    }

    /// True if an IP packet answers that request.
    pub fn is_reply(packet: &[u8], id: u16) -> bool {
        packet.ends_with(&message(REPLY, id))
    }
}

fn message(kind: u16, id: u16) -> Vec<u8> {
    // Neither zero nor large enough for the checksum to have a carry.
    let id = (id >> 1) | 1;
    [kind, !(kind + id), id, 0].map(u16::to_be_bytes).concat()
}
