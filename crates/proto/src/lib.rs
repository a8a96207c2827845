//! The messages of the package `skep.v1`, generated from `proto/`. Clients and servers are in `skep-grpc`, so that pure
//! crates can use the messages without depending on tonic and tokio.

mod changes;
pub mod error_messages;
mod flow;
mod header;
mod id;
pub mod pod_messages;
pub mod request;
mod resource;
mod rollouts;

#[expect(missing_docs, clippy::all, reason = "generated code")]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/skep.v1.rs"));
}

pub use flow::LATENCY_BOUNDS_MICROS;
pub use generated::*;
pub use header::Header;
pub use id::{ResourceId, qualified_singular};

/// Encoded descriptors of every skep service, for gRPC reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/skep.v1.bin"));

/// The services for users' programs: those of the files that are not in `proto/skep/v1/internal`.
pub const PUBLIC_SERVICES: [&str; 3] = ["skep.v1.Cluster", "skep.v1.Metrics", "skep.v1.Access"];

/// The longest listing of a base, see [`ArchiveForm::Base`].
pub const LISTING_BYTES_MAX: usize = 32_000_000;
