//! Conversations with agents: registration, assignments down, reports up, and tunnels on demand.

mod addresses;
mod assignments;
mod changes;
mod greeting;
mod labels;
mod leases;
mod limits;
mod node_status;
mod references;
mod register;
mod registry;
mod remove;
mod reports;
mod session;
mod volumes;
mod wakes;

pub(crate) use greeting::{Greeting, keep_greeting};
pub(crate) use leases::Leases;
pub(crate) use registry::Sessions;
pub(crate) use remove::{NodesService, remove as remove_node};
pub(crate) use reports::{ReportQueue, Reports, batch_reports};
pub(crate) use session::{SERVER_ANNOTATION, converse};
pub(crate) use wakes::{Wakes, wake_sessions};
