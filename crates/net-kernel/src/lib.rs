//! Applies the plans of `skep-net-plan` to the kernel over netlink: interfaces, routes, VXLAN and nftables rules. The agent uses
//! the trait [`Dataplane`]; [`Kernel`] implements it.

pub mod arp;
mod connections;
mod dataplane;
mod dhcp_socket;
mod differences;
mod echo;
mod error;
mod events;
mod filter;
mod firewalld;
pub mod gate;
mod iptables;
mod ipv6;
mod ipv6_support;
mod kernel;
mod links;
mod listeners;
mod memory;
mod namespace;
mod netlink;
mod node;
mod settings;
mod shared;
mod sockets;
mod tag;

pub use connections::{Conntrack, Translated};
pub use dataplane::{Dataplane, Difference, Interface, NodeNetwork, Notice, PrivateKey, Stale};
pub use dhcp_socket::DhcpSocket;
pub use echo::{EchoReply, Echoes};
pub use error::Error;
pub use filter::missing_features;
pub use kernel::Kernel;
pub use links::second::{SecondInterface, SecondLink};
pub use memory::Memory;
pub use namespace::Namespace;
pub use sockets::{Sockets, tcp_socket};
