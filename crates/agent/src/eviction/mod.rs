//! Node-pressure eviction: pods are evicted before the machine runs out of memory, disk space or process ids.

mod evictor;
mod gains;
mod levels;
mod rank;
mod shortage;
mod thresholds;
mod usage;

pub(crate) use evictor::{Evicted, Eviction, Evictor, Handles};
