//! The node's state that its managers read and report to: identity, machine, addresses, assigned objects, and the outbox.
//!
//! Also the leaves that all managers share: the [`config`], the [`checkpoint`] on disk, the [`spec`] of a pod's containers, and its
//! ephemeral [`volumes`].

mod address;
pub mod checkpoint;
pub mod clock;
pub mod config;
pub mod documents;
mod events;
mod facts;
pub mod gauges;
mod health;
pub mod identity;
mod interfaces;
pub mod inventory;
pub mod ipam;
pub mod link;
mod machine;
pub mod objects;
mod outbox;
mod pod_addresses;
mod power;
mod roster;
pub mod spec;
mod succession;
pub mod volumes;

pub use address::Uplink;
pub use events::{Events, PodEvent};
pub use facts::MachineFacts;
pub use health::{NodeHealth, Pressures, Scarcity};
pub use identity::NodeIdentity;
pub use inventory::Inventory;
pub use ipam::Ipam;
pub use link::{Connection, Link};
pub use machine::{Machine, MachineChange};
pub use objects::Objects;
pub use outbox::Outbox;
pub use pod_addresses::{Bridge, PodAddresses};
pub use power::Power;
pub use roster::Roster;
