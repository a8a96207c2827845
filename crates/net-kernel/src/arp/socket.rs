//! A packet socket that receives and sends ARP, or neighbor discovery.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv6Addr, UdpSocket as StdSocket},
    os::fd::AsRawFd,
};

use nix::sys::socket::bind;
use skep_net_plan::IpFamily;
use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use tokio::net::UdpSocket;

use super::{Ethernet, Packet, discovery};
use crate::{Error, error::OperationContext};

/// Longer than the part of a frame that is read.
const FRAME: usize = 128;

/// Receives the packets of one family on an interface, and sends those of both.
#[derive(Debug)]
pub struct Arp {
    /// A packet socket: tokio reads and writes all datagram sockets alike.
    socket: UdpSocket,
    /// A member of each multicast group: the groups of one socket are limited.
    groups: BTreeMap<Ipv6Addr, Socket>,
    /// Where it is.
    pub ethernet: Ethernet,
}

impl Arp {
    /// Opens a socket on this interface.
    ///
    /// # Errors
    /// The kernel refuses the socket.
    pub fn open(ethernet: Ethernet, family: IpFamily) -> Result<Self, Error> {
        let socket = match family {
            IpFamily::IPv4 => packet_socket(&ethernet, libc::ETH_P_ARP, &[]),
            IpFamily::IPv6 => packet_socket(&ethernet, libc::ETH_P_IPV6, &discovery::FILTER),
        };
        let socket = socket.doing("open a socket for ARP")?;
        Ok(Self {
            socket,
            groups: BTreeMap::new(),
            ethernet,
        })
    }

    /// Has the interface and the switches pass the requests for these addresses, and no others.
    ///
    /// # Errors
    /// If the interface has no IPv6.
    pub fn listen_for(&mut self, addresses: impl Iterator<Item = IpAddr>) -> io::Result<()> {
        let mut before = std::mem::take(&mut self.groups);
        for address in addresses {
            let IpAddr::V6(address) = address else { continue };
            let group = discovery::group(address);
            let join = || {
                let member = Socket::new(Domain::IPV6, Type::DGRAM, None)?;
                member
                    .join_multicast_v6(&group, self.ethernet.index() as u32)
                    .map(|()| member)
            };
            let member = before.remove(&group).map_or_else(join, Ok)?;
            self.groups.insert(group, member);
        }
        Ok(())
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

    /// As [`Self::send`], for a socket that was just opened: the runtime does not know yet that it is writable.
    pub async fn send_when_ready(&self, packet: &Packet) {
        drop(self.socket.send(&packet.encode()).await);
    }

    /// Sends a packet. One that the interface does not take is lost, as on any network.
    pub fn send(&self, packet: &Packet) {
        drop(self.socket.try_send(&packet.encode()));
    }
}

/// A socket for the Ethernet frames of one EtherType that pass a classic BPF program, if there is one.
pub(crate) fn packet_socket(ethernet: &Ethernet, kind: i32, filter: &[SockFilter]) -> io::Result<UdpSocket> {
    let protocol = i32::from((kind as u16).to_be());
    let socket = Socket::new(Domain::PACKET, Type::RAW, Some(Protocol::from(protocol)))?;
    if !filter.is_empty() {
        socket.attach_filter(filter)?;
    }
    socket.set_nonblocking(true)?;
    bind(socket.as_raw_fd(), &ethernet.link)?;
    UdpSocket::from_std(StdSocket::from(socket))
}
