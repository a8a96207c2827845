//! Creates and deletes machines for the node autoscaler.
//!
//! The autoscaler writes what it wants into `status.machines` of a pool. A [`Provisioner`] carries that out with a hook program,
//! an `externalgrpc` service or Wake-on-LAN. Each call is recorded before it is made, so another leader can continue, and only
//! recorded machines are ever deleted, whatever a provider lists.

mod cluster;
pub mod config;
mod error;
mod grpc;
mod hook;
mod provisioner;
mod records;
mod wake;

pub use cluster::{Cluster, Join};
pub use error::ProviderError;
pub use provisioner::Provisioner;
