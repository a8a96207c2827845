//! Runtime alerts. The [`rules`] turn observations of a container into [`Finding`]s, alert policies select among them, and the
//! [`Limiter`] drops repetitions. Pure: the agent observes, and the server delivers.

pub mod falco;
mod finding;
mod limiter;
mod observation;
mod policy;
pub mod rules;

pub use finding::{Finding, explanation};
pub use limiter::Limiter;
pub use observation::{Process, Socket, SocketState};
pub use policy::{selects, watches};

/// The reason of the events that are alerts.
pub const EVENT_REASON: &str = "SecurityAlert";
