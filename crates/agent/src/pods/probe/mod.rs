//! Probes of running containers: a pure state machine with thresholds, and a loop that runs the checks.

mod prober;
mod schedule;
mod streak;

pub(crate) use prober::{Listener, Prober, Watch};
