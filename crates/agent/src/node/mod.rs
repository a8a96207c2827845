//! The Node object: static facts, conditions, and the loop that reports them.

mod address;
mod conditions;
mod facts;
mod gauges;
mod object;
mod power;
mod reporter;

pub(crate) use facts::{MachineFacts, allocatable};
pub(crate) use gauges::{Disk, disk, memory, pids};
pub(crate) use object::hello;
pub(crate) use power::Power;
pub(crate) use reporter::report;
