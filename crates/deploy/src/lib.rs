//! Brings applications to a cluster, as a client: bundles, charts, stacks, waves over a fleet, and the data of volumes.
//! Also creates bundles and support bundles.
//!
//! Nothing here parses arguments or prints: progress and warnings go to the [`skep_client::Reporter`] of the context.

pub mod app;
pub mod apply;
pub mod authority;
pub mod backups;
pub mod bundle;
mod cascade;
pub mod chart;
mod execute;
pub mod fleet;
pub mod lost_images;
pub mod manifests;
pub mod plan;
pub mod recreate;
pub mod redact;
pub mod release;
mod released;
pub mod rollout;
pub mod running;
pub mod stack;
pub mod support_bundle;
pub mod upgrade;
pub mod volume;

pub use cascade::data_deleted_with;
use skep_deploy_plan::{marks, sync_order, untyped};
