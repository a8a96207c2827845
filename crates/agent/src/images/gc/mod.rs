//! Image garbage collection: removes unused images that this agent has pulled, from the engine and from the store.

mod blobs;
mod collector;
mod handles;
mod names;
mod policy;
mod pulled;

pub(crate) use collector::{Reclaim, collect, reclaim};
pub(crate) use handles::Handles;
pub(crate) use pulled::{Pulled, key_of};
