//! A client of a cluster's gRPC API: the config file, connections with failover, and typed reads, writes and watches.
//!
//! [`Context`] is the entry point. Nothing here prints: results and warnings go to a [`Reporter`].

pub mod config;
mod connection;
mod context;
pub mod discovery;
pub mod documents;
pub mod errors;
pub mod format;
pub mod live;
mod local;
pub mod members;
mod metrics;
mod networks;
pub mod reads;
mod reporter;
mod retry;
pub mod stream;
pub mod target;
pub mod text;
pub mod watch;
pub mod writes;

pub use connection::{Authorization, Connection};
pub use context::{Client, Context, MESSAGE_BYTES_MAX, Options};
pub use networks::{LocalNetwork, local_networks};
pub use reporter::{Meter, Reporter, metered};
pub use skep_proto::{Header, ResourceId, qualified_singular};
