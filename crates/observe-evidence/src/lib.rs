//! Evidence that the parts of a machine do their jobs.
//!
//! Each part holds a [`Witness`] of its daemon's [`Ledger`], and says after each round of its work how that went. A part that hangs
//! says nothing, so its evidence ages, and it becomes a fault without anybody's help. Ages come from the monotonic clock.

pub mod disk;
mod ledger;
pub mod place;

pub use ledger::{FAULTS_MAX, Ledger, Witness, bounded};
pub use skep_proto::{Evidence, Fault, Part};
