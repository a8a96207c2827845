//! The checkpoint: the node's assignments on disk, from which pods are started after a reboot if no server can be reached.
//!
//! The checkpoint is encrypted with a key of this node. As a mere copy, it can be lost: if it is damaged, it is set aside and filled
//! again by the next session, and nothing is deleted meanwhile.

mod attempts;
mod disk;
mod error;
mod handle;
mod parts;
mod saved;
mod store;
mod trial;
mod writer;

#[cfg(test)]
mod tests;

pub use disk::{Disk, Location};
pub use error::CheckpointError;
pub use handle::Checkpoint;
pub use saved::{Owner, Saved};
pub use trial::check_checkpoint;
pub use writer::write;
