//! The names and numbers that mark an owner's objects in the kernel.

use sha2::{Digest, Sha256};
use skep_net_plan::links::Slot;

/// Identifies the table, devices and routes of one owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tag {
    /// The name of its table and VXLAN device, such as `skep-1a2b3c4d`.
    pub(crate) name: String,
    /// The metric of its routes.
    pub(crate) metric: u32,
    /// The same on all nodes of a cluster, and another one for each cluster: a machine may have nodes of several.
    pub(crate) vxlan_id: u32,
}

impl Tag {
    /// The NFLOG group for logged packets.
    pub(crate) fn log_group(&self) -> u16 {
        self.metric as u16
    }

    /// The name of a WireGuard device, such as `skep-1a2b3c4d-a`.
    pub(crate) fn wireguard(&self, slot: Slot) -> String {
        format!("{}-{}", self.name, slot.letter())
    }

    pub(crate) fn of(owner: &str) -> Self {
        let digest = Sha256::digest(owner.as_bytes());
        let cluster = Sha256::digest(owner.split('/').next().unwrap_or_default());
        let metric = u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]);
        Self {
            name: format!("skep-{metric:08x}"),
            metric,
            vxlan_id: u32::from_be_bytes([0, cluster[0], cluster[1], cluster[2]]),
        }
    }
}
