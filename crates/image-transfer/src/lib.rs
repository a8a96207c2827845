//! The cluster as one registry. Names are in the replicated state; blobs are on the nodes, which fetch them from each other.
//!
//! Each agent runs a [`Node`], each server a [`Hub`], and a [`Cluster`] is the client of any hub. The leader's hub arranges
//! the nodes that fetch a blob in a chain, in which each passes on the bytes while it still receives them.

mod cluster;
mod hub;
mod link;
mod node;
mod status;
mod throttle;

pub use cluster::{Cluster, Resolved};
pub use hub::{Access, Backend, Hub, Member, RunningImages, Settings, Tracker, is_kept, object_name};
pub use node::{Node, Peering, Uplink, free_bytes};
