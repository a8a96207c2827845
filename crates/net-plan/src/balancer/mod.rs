//! Which node announces the addresses of load balancers: the nodes that may, and the election between them.
//!
//! One node announces an address, and sends a [`Heartbeat`] to the few others that watch it. If it falls silent, the next one in
//! the order of [`Rank`]s takes over. Nothing is stored, and no server is needed.

mod candidates;
mod election;
mod endpoints;
mod heartbeat;
mod rank;
mod runs;

pub use candidates::{Candidate, EXCLUDED, Watch, watches};
pub use election::{Election, Eligibility, INTERVAL};
pub use endpoints::local_endpoints;
pub use heartbeat::{Heartbeat, InvalidHeartbeat};
pub use rank::Rank;
pub use runs::Runs;
