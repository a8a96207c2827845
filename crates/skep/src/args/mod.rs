//! The groups of flags that `up`, `server` and `agent` share. Each applies itself to a daemon's configuration.

pub(crate) mod access;
pub(crate) mod address;
mod dns01;
pub(crate) mod history;
mod isolation;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod policy;
pub(crate) mod recovery;
mod secret;
