//! Node-pressure eviction: pods are evicted before the machine runs out of memory, disk space or process ids.

mod config;
mod evictor;
mod gains;
mod keeper;
mod levels;
mod rank;
mod signal;
mod usage;

pub use config::{EvictionConfig, SoftThreshold};
pub use signal::{Amount, Signal, parse_grace_periods, parse_thresholds};

pub(crate) use evictor::{Eviction, Evictor, Handles, Pressures};
pub(crate) use keeper::Pressure;
