//! The agents that are connected to this server: their heartbeats, and the way of their reports to the log.

mod heartbeats;
mod leases;
pub(crate) mod registry;
mod remove;
mod reports;

pub(crate) use self::heartbeats::Heard;
pub(crate) use self::heartbeats::keep_in_touch;
pub(crate) use self::heartbeats::take_in;
pub(crate) use self::heartbeats::tell_leader;
pub(crate) use self::leases::Leases;
pub(crate) use self::registry::Sessions;
pub(crate) use self::remove::remove as remove_node;
pub(crate) use self::reports::ReportQueue;
pub(crate) use self::reports::Reports;
pub(crate) use self::reports::batch_reports;

/// Names, on a node, the server that its agent talks to; written when that changes.
pub(crate) const SERVER_ANNOTATION: &str = "skep.io/server";
