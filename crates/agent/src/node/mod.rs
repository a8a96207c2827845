//! The node's state that its managers read and report to: identity, machine, addresses, assigned objects, and the outbox.

mod address;
mod events;
mod facts;
mod health;
pub(crate) mod identity;
mod interfaces;
pub(crate) mod inventory;
pub(crate) mod ipam;
pub(crate) mod link;
mod machine;
pub(crate) mod objects;
mod outbox;
mod pod_addresses;
mod power;
mod roster;

pub use address::Uplink;
pub(crate) use events::{Events, Note};
pub(crate) use facts::MachineFacts;
pub(crate) use health::{NodeHealth, Pressures};
pub(crate) use identity::NodeIdentity;
pub(crate) use inventory::Inventory;
pub(crate) use ipam::Ipam;
pub(crate) use link::{Connection, Link};
pub(crate) use machine::{Machine, MachineChange};
pub(crate) use objects::Objects;
pub(crate) use outbox::Outbox;
pub(crate) use pod_addresses::{Bridge, PodAddresses};
pub(crate) use power::Power;
pub(crate) use roster::Roster;
