//! The DNS resolver of a node's pods. It listens inside each pod's network namespace, so that queries bypass packet filters,
//! connection tracking and policies, and the resolver knows which pod sends them.
//!
//! Cluster names are answered from memory ([`Cluster::lookup`]); others are forwarded to the machine's name servers or to those
//! configured for a domain, and cached. [`client`] offers the same wire format to those who ask a name server themselves.

mod check;
pub mod client;
mod cluster;
mod framing;
mod resolver;
mod responder;
mod sockets;
mod tcp;
mod udp;
mod upstream;
mod wire;

pub use cluster::{Client, Cluster};
pub use resolver::{Error, Resolver, Serving, Settings};
pub use sockets::{BindTarget, Sockets};
pub use upstream::{DomainServers, MachineServers, PodServers};
