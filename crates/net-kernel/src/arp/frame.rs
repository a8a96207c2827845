//! Packets as Ethernet frames: ARP (RFC 826), or neighbor discovery for IPv6.

use std::net::{IpAddr, Ipv4Addr};

use skep_net_plan::links::Mac;

use super::{Operation, Packet, discovery};

/// The length of a frame, without padding.
const BYTES: usize = 42;

/// EtherType ARP, hardware Ethernet, protocol IPv4, and the lengths of their addresses.
const KIND: [u8; 8] = [0x08, 0x06, 0, 1, 0x08, 0, 6, 4];

const BROADCAST: Mac = [0xff; 6];

impl Packet {
    /// The Ethernet frame.
    pub fn encode(&self) -> Vec<u8> {
        let (number, destination) = match self.operation {
            Operation::Request => (1, BROADCAST),
            Operation::Reply if self.from == self.to => (2, BROADCAST),
            Operation::Reply => (2, self.receiver),
        };
        let (from, to) = match (self.from, self.to) {
            (IpAddr::V4(from), IpAddr::V4(to)) => (from.octets(), to.octets()),
            (IpAddr::V6(from), IpAddr::V6(to)) => return discovery::encode(self, from, to),
            _ => return Vec::new(),
        };
        let parts: [&[u8]; 8] = [
            &destination,
            &self.sender,
            &KIND,
            &[0, number],
            &self.sender,
            &from,
            &self.receiver,
            &to,
        ];
        parts.concat()
    }

    /// Reads an Ethernet frame; `None` if it has another kind of packet.
    pub fn decode(frame: &[u8]) -> Option<Self> {
        discovery::decode(frame).or_else(|| Self::decode_arp(frame))
    }

    fn decode_arp(frame: &[u8]) -> Option<Self> {
        let frame: &[u8; BYTES] = frame.first_chunk()?;
        let mac = |at: usize| frame[at..].first_chunk::<6>().copied();
        let address = |at: usize| {
            frame[at..]
                .first_chunk::<4>()
                .copied()
                .map(|bytes| Ipv4Addr::from(bytes).into())
        };
        let operation = match (&frame[12..20], &frame[20..22]) {
            (kind, [0, 1]) if kind == KIND => Operation::Request,
            (kind, [0, 2]) if kind == KIND => Operation::Reply,
            _ => return None,
        };
        Some(Self {
            operation,
            sender: mac(22)?,
            from: address(28)?,
            receiver: mac(32)?,
            to: address(38)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Mac = [2, 0, 0, 0, 0, 0xa];
    const B: Mac = [2, 0, 0, 0, 0, 0xb];
    const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 0, 200));

    #[test]
    fn a_request_is_answered() {
        let request = Packet::request(A, [192, 168, 0, 9].into(), ADDRESS);
        let frame = request.encode();
        assert_eq!(frame.len(), BYTES);
        assert_eq!(Packet::decode(&frame), Some(request));
        let answer = request.answer(B);
        assert_eq!(answer.encode()[..6], A);
        assert_eq!(
            (answer.sender, answer.from, answer.to),
            (B, ADDRESS, request.from)
        );
    }

    #[test]
    fn an_announcement_reaches_all() {
        for packet in Packet::gratuitous(A, ADDRESS) {
            assert_eq!((packet.from, packet.to), (ADDRESS, ADDRESS));
            assert_eq!(packet.encode()[..6], BROADCAST);
        }
    }

    #[test]
    fn other_frames_are_ignored() {
        let frame = Packet::request(A, ADDRESS, ADDRESS).encode();
        assert_eq!(Packet::decode(&frame[..41]), None);
        for (at, byte) in [(12, 0x86), (16, 0x86), (21, 3)] {
            let mut other = frame.clone();
            other[at] = byte;
            assert_eq!(Packet::decode(&other), None);
        }
    }
}
