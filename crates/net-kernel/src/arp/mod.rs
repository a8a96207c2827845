//! Announces addresses on a local network that no interface has: ARP and neighbor discovery, by packet sockets.

mod discovery;
mod ethernet;
mod frame;
mod packet;
mod socket;

pub use ethernet::{Ethernet, connected_subnets, gateways};
pub use packet::{Operation, Packet};
pub use socket::Arp;
pub(crate) use {discovery::checksum, socket::packet_socket};
