//! The rules of replicated volumes. DRBD mirrors the writes, and freezes a primary that loses its peer; the cluster's log decides which
//! of the two goes on.
//!
//! [`arbiter`] changes the record in the log. [`Replica::step`] returns a node's next action on its DRBD device, and its request to the arbiter.
//! Both are pure, and neither reads a clock: time decides only when a node asks.

pub mod arbiter;
mod device;
mod replica;
mod report;

pub use device::{Device, Link};
pub use replica::{Action, Observed, Replica, Step, Stored};
pub use report::{LatestRecord, Report, Request};
