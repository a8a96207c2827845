//! The Node object: facts of the machine, conditions, and the loop that reports them.

mod address;
mod conditions;
mod events;
mod facts;
mod gauges;
mod health;
mod interfaces;
mod machine;
mod monitor;
mod object;
mod pod_addresses;
mod power;
mod reporter;

pub(crate) use events::Events;
pub(crate) use facts::MachineFacts;
pub(crate) use gauges::{Disk, disk, memory, pids};
pub(crate) use health::NodeHealth;
pub(crate) use machine::Machine;
pub(crate) use monitor::{MachineMonitor, refresh};
pub(crate) use object::hello;
pub(crate) use pod_addresses::{Bridge, PodAddresses};
pub(crate) use power::Power;
pub(crate) use reporter::{Handles, report};
