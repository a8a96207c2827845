//! The socket of a DHCP client. It is a packet socket, which works without an address, and leaves port 68 to the pod.

use std::{io, net::Ipv4Addr};

use skep_net_plan::links::Mac;
use socket2::SockFilter;
use tokio::net::UdpSocket;

use crate::arp::{Ethernet, checksum, packet_socket};

const UDP: u8 = 17;
const SERVER_PORT: u8 = 67;
const CLIENT_PORT: u8 = 68;
const ETHERNET_HEADER: usize = 14;
const IP_HEADER: usize = 20;
const UDP_HEADER: usize = 8;
const FRAME_BYTES_MAX: usize = 1536;

/// A classic BPF program that passes only datagrams to the client's port.
const FILTER: [SockFilter; 7] = {
    const LOAD_BYTE: u16 = 0x30;
    const LOAD_HEADER_LENGTH: u16 = 0xb1;
    const LOAD_WORD_AFTER_HEADER: u16 = 0x48;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    const IP: u32 = ETHERNET_HEADER as u32;
    [
        SockFilter::new(LOAD_BYTE, 0, 0, IP + 9),
        SockFilter::new(JUMP_IF_EQUAL, 0, 4, UDP as u32),
        SockFilter::new(LOAD_HEADER_LENGTH, 0, 0, IP),
        SockFilter::new(LOAD_WORD_AFTER_HEADER, 0, 0, IP + 2),
        SockFilter::new(JUMP_IF_EQUAL, 0, 1, CLIENT_PORT as u32),
        SockFilter::new(RETURN, 0, 0, u32::MAX),
        SockFilter::new(RETURN, 0, 0, 0),
    ]
};

/// Sends messages to the DHCP servers of one interface, and receives their replies.
#[derive(Debug)]
pub struct DhcpSocket {
    socket: UdpSocket,
    mac: Mac,
}

impl DhcpSocket {
    pub(crate) fn open(ethernet: &Ethernet) -> io::Result<Self> {
        Ok(Self {
            socket: packet_socket(ethernet, libc::ETH_P_IP, &FILTER)?,
            mac: ethernet.mac,
        })
    }

    /// The source of its frames.
    pub fn mac(&self) -> Mac {
        self.mac
    }

    /// Sends a message from this address, which is unspecified before the first lease. `to` is a server and the next hop to it;
    /// `None` broadcasts.
    pub async fn send(&self, from: Ipv4Addr, to: Option<(Ipv4Addr, Mac)>, message: &[u8]) -> io::Result<()> {
        const TTL: u8 = 64;
        let (server, next_hop) = to.unwrap_or((Ipv4Addr::BROADCAST, [0xff; 6]));
        let length = |headers: usize| ((headers + message.len()) as u16).to_be_bytes();
        let mut ip = [
            &[0x45, 0][..],
            &length(IP_HEADER + UDP_HEADER),
            &[0, 0, 0, 0, TTL, UDP, 0, 0],
            &from.octets(),
            &server.octets(),
        ]
        .concat();
        let sum = checksum(&ip);
        ip[10..12].copy_from_slice(&sum.to_be_bytes());
        // The checksum of UDP is optional.
        let udp = [[0, CLIENT_PORT], [0, SERVER_PORT], length(UDP_HEADER), [0, 0]].concat();
        let frame = [&next_hop[..], &self.mac, &[0x08, 0], &ip, &udp, message].concat();
        self.socket.send(&frame).await.map(drop)
    }

    /// The next message to any client, which is empty for a truncated frame, and the frame's source.
    pub async fn receive(&self) -> io::Result<(Vec<u8>, Mac)> {
        let mut frame = vec![0; FRAME_BYTES_MAX];
        let length = self.socket.recv(&mut frame).await?;
        let start = ETHERNET_HEADER + usize::from(frame[ETHERNET_HEADER] & 0xf) * 4 + UDP_HEADER;
        let source = std::array::from_fn(|index| frame[6 + index]);
        Ok((frame.get(start..length).unwrap_or_default().to_vec(), source))
    }
}
