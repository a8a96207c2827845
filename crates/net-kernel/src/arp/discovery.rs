//! Neighbor solicitations and advertisements (RFC 4861) as Ethernet frames: IPv6's counterpart of ARP.

use std::net::Ipv6Addr;

use skep_net_plan::links::Mac;
use socket2::SockFilter;

use super::{Operation, Packet};

const ETHER_TYPE: [u8; 2] = [0x86, 0xdd];
const ICMP: u8 = 58;
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
/// No router has forwarded a packet with this hop limit.
const HOPS: u8 = 255;
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// Offsets in a frame.
const NEXT_HEADER: usize = 20;
const SOURCE: usize = 22;
const MESSAGE: usize = 54;

/// A classic BPF program that passes only these two kinds of packets.
pub(super) const FILTER: [SockFilter; 7] = {
    const LOAD_BYTE: u16 = 0x30;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    [
        SockFilter::new(LOAD_BYTE, 0, 0, NEXT_HEADER as u32),
        SockFilter::new(JUMP_IF_EQUAL, 0, 4, ICMP as u32),
        SockFilter::new(LOAD_BYTE, 0, 0, MESSAGE as u32),
        SockFilter::new(JUMP_IF_EQUAL, 1, 0, SOLICITATION as u32),
        SockFilter::new(JUMP_IF_EQUAL, 0, 1, ADVERTISEMENT as u32),
        SockFilter::new(RETURN, 0, 0, u32::MAX),
        SockFilter::new(RETURN, 0, 0, 0),
    ]
};

/// The multicast group to which solicitations for an address are sent.
pub(super) fn group(address: Ipv6Addr) -> Ipv6Addr {
    let base = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 0);
    Ipv6Addr::from_bits(base.to_bits() | address.to_bits() & 0xff_ffff)
}

/// The frame for a packet with these addresses. An advertisement for nobody in particular goes to all nodes.
pub(super) fn encode(packet: &Packet, from: Ipv6Addr, to: Ipv6Addr) -> Vec<u8> {
    const SOLICITED: u8 = 0x40;
    const OVERRIDE: u8 = 0x20;
    let (kind, flags, target, destination) = match packet.operation {
        Operation::Request => (SOLICITATION, 0, to, group(to)),
        Operation::Reply if to == from || to.is_unspecified() => (ADVERTISEMENT, OVERRIDE, from, ALL_NODES),
        Operation::Reply => (ADVERTISEMENT, SOLICITED | OVERRIDE, from, to),
    };
    // The option has the link-layer address of the source, or of the target.
    let option = [if kind == SOLICITATION { 1 } else { 2 }, 1];
    let mut message = [
        &[kind, 0, 0, 0, flags, 0, 0, 0][..],
        &target.octets(),
        &option,
        &packet.sender,
    ]
    .concat();
    let length = message.len() as u8;
    let ends = [from.octets(), destination.octets()].concat();
    let sum = checksum(&[&ends[..], &[0, length, 0, ICMP], &message].concat());
    message[2..4].copy_from_slice(&sum.to_be_bytes());
    let [.., a, b, c, d] = destination.octets();
    let receiver: Mac = if destination.is_multicast() {
        [0x33, 0x33, a, b, c, d]
    } else {
        packet.receiver
    };
    let header = [0x60, 0, 0, 0, 0, length, ICMP, HOPS];
    [
        &receiver[..],
        &packet.sender,
        &ETHER_TYPE,
        &header,
        &ends,
        &message,
    ]
    .concat()
}

/// `None` for other frames.
pub(super) fn decode(frame: &[u8]) -> Option<Packet> {
    let address = |at: usize| Some(Ipv6Addr::from(*frame.get(at..)?.first_chunk::<16>()?).into());
    let target = address(MESSAGE + 8)?;
    if frame[12..14] != ETHER_TYPE || frame[NEXT_HEADER..SOURCE] != [ICMP, HOPS] {
        return None;
    }
    let (operation, from, to, receiver) = match frame[MESSAGE] {
        SOLICITATION => (Operation::Request, address(SOURCE)?, target, [0; 6]),
        ADVERTISEMENT => (
            Operation::Reply,
            target,
            address(SOURCE + 16)?,
            *frame.first_chunk()?,
        ),
        _ => return None,
    };
    let sender = *frame[6..].first_chunk()?;
    Some(Packet {
        operation,
        sender,
        from,
        receiver,
        to,
    })
}

/// The internet checksum (RFC 1071) of an even number of bytes.
pub(crate) fn checksum(bytes: &[u8]) -> u16 {
    let words = bytes.as_chunks().0.iter().map(|word| u16::from_be_bytes(*word));
    !words.fold(0, |sum: u16, word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_solicitation_is_answered_to_its_sender_and_a_check_for_duplicates_to_all() {
        let requester = [2, 0, 0, 0, 0, 0xa];
        let holder = [2, 0, 0, 0, 0, 0xb];
        let address = "fd00::12:3456".parse().unwrap();
        let request = Packet::request(requester, "fe80::1".parse().unwrap(), address);
        let frame = request.encode();
        assert_eq!(frame[..6], [0x33, 0x33, 0xff, 0x12, 0x34, 0x56]);
        assert_eq!(Packet::decode(&frame), Some(request));
        assert_eq!(Packet::decode(&frame[..MESSAGE + 23]), None);
        let answer = request.answer(holder);
        assert_eq!(Packet::decode(&answer.encode()), Some(answer));
        let check = Packet::request(requester, Ipv6Addr::UNSPECIFIED.into(), address);
        assert_eq!(check.answer(holder).encode()[..6], [0x33, 0x33, 0, 0, 0, 1]);
    }
}
