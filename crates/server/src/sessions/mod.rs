//! Conversations with agents: registration, assignments down, reports up, and tunnels on demand.

mod addresses;
mod assignments;
mod changes;
mod greeting;
mod labels;
mod limits;
mod node_status;
mod references;
mod register;
mod session;
mod volumes;
mod wakes;

pub(crate) use self::greeting::follow_policies;
pub(crate) use greeting::{Greeting, keep_greeting};
pub(crate) use session::converse;
pub(crate) use wakes::{Wakes, wake_sessions};
