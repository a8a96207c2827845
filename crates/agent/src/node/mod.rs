//! The Node object: facts of the machine, conditions, and the loop that reports them.

mod address;
mod conditions;
mod facts;
mod gauges;
mod interfaces;
mod machine;
mod object;
mod power;
mod reporter;

pub(crate) use facts::MachineFacts;
pub(crate) use gauges::{Disk, disk, memory, pids};
pub(crate) use machine::{Machine, refresh};
pub(crate) use object::hello;
pub(crate) use power::Power;
pub(crate) use reporter::report;
