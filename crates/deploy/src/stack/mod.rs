//! Stacks from Compose files. A stack is the objects with its label, in the namespace of its name.

mod deploy;
pub mod inventory;
mod plan;
mod remove;
pub mod status;
mod wait;

pub use deploy::{DeployOptions, deploy};
pub use remove::{RemoveOptions, remove};
