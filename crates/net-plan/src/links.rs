//! Routes to the pods of other nodes, and the names and MAC addresses of interfaces.

use std::net::{IpAddr, SocketAddr};

pub use skep_api::tunnels::{VXLAN_PORT, WireguardKey};
use skep_api::{Cidr, tunnels::WIREGUARD_PORTS};

use crate::rules::Name;

/// The name prefix of the pods' interfaces on the node.
pub const INTERFACE_PREFIX: &str = "sk";

/// A MAC address.
pub type Mac = [u8; 6];

/// The route to another node's pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// One block of the node's pods; each block and family has a route.
    pub pods: Cidr,
    /// The node's IP address.
    pub node: IpAddr,
    /// The encapsulation.
    pub transport: Transport,
}

/// How packets are sent to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// Encapsulated in VXLAN, to the device with this MAC address.
    Vxlan(Mac),
    /// Without encapsulation: both nodes are on one link.
    Direct,
    /// Encrypted by this WireGuard device.
    Wireguard(Slot),
}

/// One of a node's two WireGuard devices. A device has a single key, so the next key gets the other device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Slot {
    /// The first.
    A,
    /// The second.
    B,
}

/// Another node, as a WireGuard device knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireguardPeer {
    /// Its public key.
    pub key: WireguardKey,
    /// Where packets go until the node has sent one; then the kernel answers to their source.
    pub endpoint: SocketAddr,
    /// Its pod CIDRs, those of IPv4 first: the only source addresses that are accepted from it.
    pub pods: Vec<Cidr>,
}

impl Slot {
    /// Both.
    pub const ALL: [Self; 2] = [Self::A, Self::B];

    /// The UDP port of the device.
    pub fn port(self) -> u16 {
        WIREGUARD_PORTS[self as usize]
    }

    /// The suffix in the names of the device and its key file.
    pub fn letter(self) -> char {
        match self {
            Self::A => 'a',
            Self::B => 'b',
        }
    }
}

/// The name of a pod's interface on the node, derived from the pod's uid.
pub fn interface_of(uid: &str) -> Name {
    let digits = hash(uid.as_bytes()) >> 16;
    format!("{INTERFACE_PREFIX}{digits:012x}").into()
}

/// The MAC address of a node's VXLAN device: 02:73 and the network address of its pod CIDR.
pub fn vxlan_mac(pods: Cidr) -> Option<Mac> {
    let IpAddr::V4(address) = pods.address else {
        return None;
    };
    let [a, b, c, d] = address.octets();
    Some([0x02, 0x73, a, b, c, d])
}

/// FNV-1a: stable across versions, so that an upgraded agent recognizes existing interfaces.
pub(crate) fn hash(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pods_interface_keeps_its_name_over_versions() {
        assert_eq!(
            &*interface_of("5f0c8a56-6e0f-4d3c-9a55-2f1f3c1d7b60"),
            "sk4fe899105227"
        );
    }

    #[test]
    fn a_vxlan_device_is_known_by_its_pods_addresses() {
        let block = "10.64.3.0/24".parse().unwrap();
        assert_eq!(vxlan_mac(block), Some([0x02, 0x73, 10, 64, 3, 0]));
    }
}
