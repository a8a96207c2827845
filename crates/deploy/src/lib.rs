//! Brings applications to a cluster and pods off its nodes, as a client: bundles, charts, stacks, waves over a fleet, drain, the data of volumes.
//! Also creates bundles and support bundles, and switches IPv6 and WireGuard.
//!
//! Nothing here parses arguments or prints: progress and warnings go to the [`skep_client::Reporter`] of the context.

pub mod api_address;
pub mod app;
pub mod apply;
pub mod authority;
pub mod bundle;
mod cascade;
pub mod chart;
pub mod drain;
pub mod fleet;
pub mod lost_images;
pub mod manifests;
mod marks;
pub mod node;
pub mod node_network;
pub mod plan;
pub mod recreate;
pub mod redact;
pub mod release;
pub mod rollout;
pub mod running;
pub mod stack;
pub mod support_bundle;
mod sync_order;
mod untyped;
pub mod upgrade;
pub mod volume;

pub use cascade::data_deleted_with;
