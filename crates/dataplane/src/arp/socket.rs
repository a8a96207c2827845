//! A packet socket that receives and sends ARP.

use std::{io, net::UdpSocket as StdSocket, os::fd::AsRawFd};

use nix::sys::socket::bind;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;

use super::{Ethernet, Packet};
use crate::{Error, error::OperationContext};

/// Longer than any ARP frame.
const FRAME: usize = 128;

/// Receives all ARP packets of an interface, and sends others.
#[derive(Debug)]
pub struct Arp {
    /// A packet socket: tokio reads and writes all datagram sockets alike.
    socket: UdpSocket,
    /// Where it is.
    pub ethernet: Ethernet,
}

impl Arp {
    /// Opens a socket on this interface.
    ///
    /// # Errors
    /// What the kernel says.
    pub fn open(ethernet: Ethernet) -> Result<Self, Error> {
        let open = || {
            let protocol = i32::from((libc::ETH_P_ARP as u16).to_be());
            let socket = Socket::new(Domain::PACKET, Type::RAW, Some(Protocol::from(protocol)))?;
            socket.set_nonblocking(true)?;
            bind(socket.as_raw_fd(), &ethernet.link)?;
            UdpSocket::from_std(StdSocket::from(socket))
        };
        let socket = open().doing("open a socket for ARP")?;
        Ok(Self { socket, ethernet })
    }

    /// Waits for the next packet of another machine.
    ///
    /// # Errors
    /// If the interface is down or has gone.
    pub async fn next(&self) -> io::Result<Packet> {
        let mut frame = [0; FRAME];
        loop {
            let length = self.socket.recv(&mut frame).await?;
            let packet = Packet::decode(&frame[..length]);
            if let Some(packet) = packet.filter(|packet| packet.sender != self.ethernet.mac) {
                return Ok(packet);
            }
        }
    }

    /// Sends a packet. One that the interface does not take is lost, as on any network.
    pub fn send(&self, packet: &Packet) {
        drop(self.socket.try_send(&packet.encode()));
    }
}
