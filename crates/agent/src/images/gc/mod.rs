//! Image garbage collection: removes unused images that this agent has pulled, from the engine and from the store.

mod blobs;
mod collector;
mod names;
mod policy;
mod pulled;

pub(crate) use collector::{Handles, Reclaim, collect, reclaim};
pub(crate) use pulled::{Pulled, key_of};
