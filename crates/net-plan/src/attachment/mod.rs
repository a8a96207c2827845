//! Second interfaces of pods, on a network that the node is wired to, in the objects and annotations of Multus.
//!
//! A NetworkAttachmentDefinition describes a [`Network`], and a pod's annotation has a [`Selection`] for each interface. The leader
//! resolves both to the pod's [`Assignment`], which is all that a node needs. docs/decisions/0051-second-interfaces.md

mod address;
mod assignment;
mod fields;
mod ipam;
mod network;
mod selection;

use std::sync::LazyLock;

pub use address::{Address, HardwareAddress};
pub use assignment::{ASSIGNED, ASSIGNMENT, Assignment, Attachment, InterfaceStatus};
pub use ipam::{Addressing, Ipam, Range, StaticRoute};
pub use network::{Link, LinkKind, MacvlanMode, Network};
pub use selection::{NETWORKS, Selection};
use skep_api::Kind;
pub use skep_api::marks::NETWORKS_ATTACHED as ATTACHED;

/// The first format whose servers and agents give pods second interfaces.
pub const SINCE: u32 = skep_api::custom::MULTUS_SINCE;
/// Pod annotation: an [`InterfaceStatus`] for each of the pod's interfaces.
pub const NETWORK_STATUS: &str = "k8s.v1.cni.cncf.io/network-status";
/// Equal to the kind NetworkAttachmentDefinition, whichever definition is in force.
pub fn definition_kind() -> Kind {
    static KIND: LazyLock<Option<Kind>> =
        LazyLock::new(|| Kind::provisional("k8s.cni.cncf.io/v1", "NetworkAttachmentDefinition", true));
    KIND.expect("the group is not built in")
}
