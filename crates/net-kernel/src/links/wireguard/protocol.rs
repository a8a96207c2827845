//! WireGuard's generic netlink family, as `linux/wireguard.h` documents it.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use nix::errno::Errno;
use skep_net_plan::{
    Cidr,
    links::{WireguardKey, WireguardPeer},
};

use crate::{
    PrivateKey,
    links::{address, bytes, family},
    netlink::{Attributes, DUMP, Messages, NetlinkError, Socket, attributes, find, open_family},
};

const GET_DEVICE: [u8; 4] = [0, 1, 0, 0];
const SET_DEVICE: [u8; 4] = [1, 1, 0, 0];
/// Keeps the mappings of NAT open, and begins a handshake with a new peer at once. WireGuard's manual recommends this interval.
const KEEPALIVE_SECONDS: u16 = 25;
/// Peers in one message: their attribute has to be shorter than 64 KiB, also with eight blocks of both families for each.
const BATCH: usize = 64;

mod device {
    pub(super) const INDEX: u16 = 1;
    pub(super) const PRIVATE_KEY: u16 = 3;
    pub(super) const PUBLIC_KEY: u16 = 4;
    pub(super) const PORT: u16 = 6;
    pub(super) const PEERS: u16 = 8;
}

mod peer {
    pub(super) const KEY: u16 = 1;
    pub(super) const FLAGS: u16 = 3;
    pub(super) const ENDPOINT: u16 = 4;
    pub(super) const KEEPALIVE: u16 = 5;
    pub(super) const HANDSHAKE: u16 = 6;
    pub(super) const BLOCKS: u16 = 9;
    pub(super) const REMOVE: u32 = 1;
    pub(super) const REPLACE_BLOCKS: u32 = 2;
}

mod block {
    pub(super) const FAMILY: u16 = 1;
    pub(super) const ADDRESS: u16 = 2;
    pub(super) const PREFIX: u16 = 3;
}

/// Reads and changes one device.
pub(super) struct Control {
    socket: Socket,
    family: u16,
    index: u32,
}

/// A peer as the kernel has it.
#[derive(Default)]
pub(super) struct FoundPeer {
    /// The last handshake, since the Unix epoch; zero before the first.
    pub(super) handshake: Duration,
    /// Where its last packet came from, or what was set since.
    pub(super) endpoint: Option<SocketAddr>,
    /// Its allowed IPs, in the order in which they were added.
    pub(super) blocks: Vec<Cidr>,
}

/// A change of one peer.
#[derive(Debug, PartialEq)]
pub(super) enum PeerChange<'a> {
    /// Adds it, or replaces all its settings.
    Set(&'a WireguardPeer),
    /// Replaces the peer's blocks, and keeps its endpoint.
    Blocks(&'a WireguardPeer),
    Move(WireguardKey, SocketAddr),
    Remove(WireguardKey),
}

impl Control {
    pub(super) fn open(index: u32) -> Result<Self, NetlinkError> {
        let (socket, family) = open_family("wireguard")?;
        Ok(Self {
            socket,
            family,
            index,
        })
    }

    /// The kernel leaves its sessions alone if both are as before. It compares the key with its own copy, which is clamped
    /// (RFC 7748, section 5).
    pub(super) fn set_identity(&mut self, key: &PrivateKey, port: u16) -> Result<(), NetlinkError> {
        let mut clamped = key.0;
        clamped[0] &= 0b1111_1000;
        clamped[31] = clamped[31] & 0b0111_1111 | 0b0100_0000;
        self.set(|attributes| {
            attributes.put(device::PRIVATE_KEY, &clamped);
            attributes.put(device::PORT, &port.to_ne_bytes());
        })
    }

    pub(super) fn change_peers(&mut self, changes: &[PeerChange<'_>]) -> Result<(), NetlinkError> {
        changes.chunks(BATCH).try_for_each(|batch| {
            self.set(|attributes| {
                attributes.nest(device::PEERS, |list| {
                    for change in batch {
                        list.nest(0, |attributes| change.put(attributes));
                    }
                });
            })
        })
    }

    /// The public key, which the kernel derives, and the peers.
    pub(super) fn read(&mut self) -> Result<(WireguardKey, BTreeMap<WireguardKey, FoundPeer>), NetlinkError> {
        let family = self.family;
        let index = self.index;
        let query = || {
            Messages::one(family, DUMP, &GET_DEVICE, |attributes| {
                attributes.number(device::INDEX, index);
            })
        };
        let parts = self.socket.request(query, |body| {
            let body = body.get(4..)?;
            let peers = Vec::from_iter(items(body, device::PEERS).filter_map(parse_peer));
            Some((key(body, device::PUBLIC_KEY), peers))
        })?;
        let own = parts.iter().find_map(|(own, _)| *own).ok_or(Errno::ENOKEY)?;
        let mut peers: BTreeMap<WireguardKey, FoundPeer> = BTreeMap::new();
        // A peer may be continued in the next message.
        for (key, part) in parts.into_iter().flat_map(|(_, peers)| peers) {
            let whole = peers.entry(key).or_default();
            whole.handshake = whole.handshake.max(part.handshake);
            whole.endpoint = whole.endpoint.or(part.endpoint);
            whole.blocks.extend(part.blocks);
        }
        Ok((own, peers))
    }

    fn set(&mut self, fill: impl FnOnce(&mut Attributes<'_>)) -> Result<(), NetlinkError> {
        let message = Messages::one(self.family, 0, &SET_DEVICE, |attributes| {
            attributes.number(device::INDEX, self.index);
            fill(attributes);
        });
        self.socket.execute(message)
    }
}

impl PeerChange<'_> {
    fn put(&self, attributes: &mut Attributes<'_>) {
        match self {
            Self::Set(wanted) => {
                Self::Blocks(wanted).put(attributes);
                attributes.put(peer::ENDPOINT, &socket_address(wanted.endpoint));
                attributes.put(peer::KEEPALIVE, &KEEPALIVE_SECONDS.to_ne_bytes());
            }
            Self::Blocks(wanted) => {
                attributes.put(peer::KEY, &wanted.key.0);
                attributes.number(peer::FLAGS, peer::REPLACE_BLOCKS);
                attributes.nest(peer::BLOCKS, |list| {
                    for pods in &wanted.pods {
                        list.nest(0, |one| put_block(one, *pods));
                    }
                });
            }
            Self::Move(key, endpoint) => {
                attributes.put(peer::KEY, &key.0);
                attributes.put(peer::ENDPOINT, &socket_address(*endpoint));
            }
            Self::Remove(key) => {
                attributes.put(peer::KEY, &key.0);
                attributes.number(peer::FLAGS, peer::REMOVE);
            }
        }
    }
}

fn put_block(attributes: &mut Attributes<'_>, pods: Cidr) {
    attributes.put(block::FAMILY, &u16::from(family(pods.address)).to_ne_bytes());
    attributes.put(block::ADDRESS, &bytes(pods.address));
    attributes.put(block::PREFIX, &[pods.prefix]);
}

/// A `struct sockaddr_in` or `sockaddr_in6`; padding, flow label and scope are zero.
fn socket_address(address: SocketAddr) -> Vec<u8> {
    let start = [
        u16::from(family(address.ip())).to_ne_bytes(),
        address.port().to_be_bytes(),
    ]
    .concat();
    let (before, after): (&[u8], &[u8]) = if address.is_ipv4() {
        (&[], &[0; 8])
    } else {
        (&[0; 4], &[0; 4])
    };
    [&start, before, &bytes(address.ip()), after].concat()
}

fn parse_socket_address(body: &[u8]) -> Option<SocketAddr> {
    let port = u16::from_be_bytes(*body.get(2..)?.first_chunk()?);
    let ip = body.get(8..24).or_else(|| body.get(4..8))?;
    Some(SocketAddr::new(address(ip)?, port))
}

fn parse_peer(body: &[u8]) -> Option<(WireguardKey, FoundPeer)> {
    let seconds = find(body, peer::HANDSHAKE).and_then(<[u8]>::first_chunk);
    let parse_block = |one| {
        Some(Cidr {
            address: address(find(one, block::ADDRESS)?)?,
            prefix: *find(one, block::PREFIX)?.first()?,
        })
    };
    let found = FoundPeer {
        handshake: Duration::from_secs(seconds.map_or(0, |seconds| u64::from_ne_bytes(*seconds))),
        endpoint: find(body, peer::ENDPOINT).and_then(parse_socket_address),
        blocks: items(body, peer::BLOCKS).filter_map(parse_block).collect(),
    };
    Some((key(body, peer::KEY)?, found))
}

fn key(body: &[u8], kind: u16) -> Option<WireguardKey> {
    find(body, kind)?.try_into().ok().map(WireguardKey)
}

/// The items of an attribute that is a list.
fn items(body: &[u8], kind: u16) -> impl Iterator<Item = &[u8]> {
    attributes(find(body, kind).unwrap_or_default()).map(|(_, item)| item)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_read_as_it_is_written() {
        for text in ["192.0.2.1:7446", "[fd00:b::2]:7447"] {
            let endpoint = text.parse().unwrap();
            assert_eq!(parse_socket_address(&socket_address(endpoint)), Some(endpoint));
        }
    }
}
