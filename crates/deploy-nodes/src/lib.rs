//! Changes to the nodes of a cluster, as a client: drain, IPv6, WireGuard and the API's address.
//!
//! Nothing here parses arguments or prints: progress and warnings go to the [`skep_client::Reporter`] of the context.

pub mod api_address;
pub mod drain;
pub mod node;
pub mod node_network;
