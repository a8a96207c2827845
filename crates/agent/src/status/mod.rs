//! The Node object: its conditions, and the loop that reports it.

mod conditions;
mod engine;
mod handles;
mod monitor;
mod object;
mod reporter;

pub(crate) use handles::Handles;
pub(crate) use monitor::{MachineMonitor, refresh};
pub(crate) use object::hello;
pub(crate) use reporter::report;
